//go:build external

package differential

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// commandBudget lets the grammar choose any template of a command, none of which is recursive.
const commandBudget = 1 << 20

// An author writes commands from the grammar in testdata/commands.txt.
type author struct {
	*rand.Rand
	grammar grammar
	flags   []string
	hours   map[int]bool // those that an expiry has used
}

func newAuthor(r *rand.Rand, g grammar, redisMajor int) author {
	version := "new"
	if redisMajor == 7 {
		version = "old"
	}
	return author{Rand: r, grammar: g, flags: []string{runtime.GOARCH, version}, hours: map[int]bool{}}
}

func (a *author) oneIn(n int) bool { return a.IntN(n) == 0 }

// write returns the words of a rule.
func (a *author) write(rule string) command {
	words := strings.Fields(a.grammar.expand(a.Rand, rule, a.flags, commandBudget).String())
	for i, word := range words {
		words[i] = a.resolve(word)
	}
	return words
}

// keyCommand returns a command that a script can call. It is occasionally malformed, but no such
// damage can yield a short TTL.
func (a *author) keyCommand() command {
	words := a.write("keycommand")
	if a.oneIn(2) {
		words[0] = strings.ToLower(words[0])
	}
	if !a.oneIn(16) {
		return words
	}
	if len(words) == 1 {
		return append(words, a.write("junk")...)
	}
	// Redis 7.0 does not queue a ZRANK with three arguments, but later versions do.
	isFixed := slices.Contains(a.flags, "old") && strings.HasSuffix(strings.ToUpper(words[0]), "RANK")
	switch at, how := 1+a.IntN(len(words)-1), a.IntN(3); {
	case how == 0:
		return slices.Delete(words, at, at+1)
	case how == 1 && !isFixed:
		return slices.Insert(words, at, words[at])
	default:
		return slices.Replace(words, at, at+1, a.write("junk")...)
	}
}

// resolve replaces a placeholder, or removes a word's quotes.
func (a *author) resolve(word string) string {
	switch word {
	case "<seconds>":
		return fmt.Sprint(int64(a.ttl().Seconds()))
	case "<millis>":
		return fmt.Sprint(a.ttl().Milliseconds())
	case "<unixseconds>":
		return fmt.Sprint(time.Now().Add(a.ttl()).Unix())
	case "<unixmillis>":
		return fmt.Sprint(time.Now().Add(a.ttl()).UnixMilli())
	case "<decimal>":
		return fmt.Sprintf("%d.%de%d", a.IntN(2000)-1000, a.Int64(), a.IntN(40)-20)
	}
	if text, err := strconv.Unquote(word); err == nil {
		return text
	}
	return word
}

// ttl returns a TTL that outlasts the test, and is at least an hour from any other in the sequence,
// so that GT and LT do not depend on timing.
func (a *author) ttl() time.Duration {
	for {
		if n := 24 + a.IntN(100_000); !a.hours[n] {
			a.hours[n] = true
			return time.Duration(n) * time.Hour
		}
	}
}
