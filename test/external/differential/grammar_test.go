//go:build external

package differential

import (
	"cmp"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A grammar generates text from rules, which it has by name. In its files, a rule is a name and a
// colon, followed by indented lines of templates:
//
//	statement:
//	    3* a = @value                  three times as likely as each of the others
//	    a = 1 | b = 2                  two templates
//	    while a do @statement(+loop) end
//	    loop? break                    only where that flag is set; (-loop) clears it
//	    t = {@item*60}                 60 items
//
// @_ is the empty string, which can end a name. @newline, @return and @tab are those characters.
type grammar map[string]*rule

type rule struct {
	templates []*template
	cost      int // of its cheapest template that needs no flag
}

type template struct {
	weight     int
	needs      string   // a flag, or ""
	literals   []string // before, between and after the references
	references []reference
	cost       int // the fewest templates with which it can be completed
}

type reference struct {
	rule    string
	changes []string // to the flags
	count   int
}

var (
	linePattern      = regexp.MustCompile(`^\s+(?:(\d+)\* )?(?:(\w+)\? )?(.*)`)
	referencePattern = regexp.MustCompile(`@(_|[a-z]+)(?:\(([+-][a-z]+(?: [+-][a-z]+)*)\))?(?:\*(\d+))?`)
)

// readLines returns the lines of the files that match a pattern, without comments and empty lines.
func readLines(t *testing.T, pattern string) (lines []string) {
	t.Helper()
	paths, err := filepath.Glob(pattern)
	require.NoError(t, err)
	require.NotEmpty(t, paths, pattern)
	for _, path := range paths {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		for line := range strings.SplitSeq(string(text), "\n") {
			if line != "" && line[0] != '#' {
				lines = append(lines, line)
			}
		}
	}
	return lines
}

func parseGrammar(t *testing.T, lines []string) grammar {
	t.Helper()
	g := grammar{}
	for name, text := range map[string]string{"_": "", "newline": "\n", "return": "\r", "tab": "\t"} {
		g[name] = &rule{templates: []*template{parseTemplate(text, 1, "")}}
	}
	var current *rule
	for _, line := range lines {
		m := linePattern.FindStringSubmatch(line)
		if m == nil {
			name := strings.TrimSuffix(line, ":")
			require.NotContains(t, g, name, "a rule is defined twice")
			current = &rule{}
			g[name] = current
			continue
		}
		for text := range strings.SplitSeq(m[3], " | ") {
			current.templates = append(current.templates, parseTemplate(text, countOf(m[1]), m[2]))
		}
	}
	g.computeCosts(t)
	return g
}

// countOf parses an optional count.
func countOf(digits string) int {
	n, _ := strconv.Atoi(digits) // the patterns have checked them
	return cmp.Or(n, 1)
}

func parseTemplate(text string, weight int, needs string) *template {
	p := &template{weight: weight, needs: needs, literals: referencePattern.Split(text, -1)}
	for _, m := range referencePattern.FindAllStringSubmatch(text, -1) {
		p.references = append(p.references, reference{m[1], strings.Fields(m[2]), countOf(m[3])})
	}
	return p
}

func (g grammar) computeCosts(t *testing.T) {
	t.Helper()
	const endless = math.MaxInt16
	for _, r := range g {
		r.cost = endless
	}
	for changed := true; changed; {
		changed = false
		for name, r := range g {
			for _, p := range r.templates {
				p.cost = 1
				for _, ref := range p.references {
					require.NotNil(t, g[ref.rule], "%s refers to the unknown rule %s", name, ref.rule)
					p.cost += g[ref.rule].cost
				}
				if p.needs == "" && p.cost < r.cost {
					r.cost, changed = p.cost, true
				}
			}
		}
	}
	for name, r := range g {
		require.Less(t, r.cost, endless, "the rule %s never ends", name)
	}
}

// A phrase is an expanded rule.
type phrase struct {
	rule     string
	flags    []string // sorted
	template *template
	parts    [][]*phrase // for each reference
}

// expand generates a phrase. The budget bounds its depth, and roughly its number of templates.
func (g grammar) expand(r *rand.Rand, name string, flags []string, budget int) *phrase {
	budget = max(budget, g[name].cost)
	p := &phrase{rule: name, flags: flags}
	weights := 0
	for _, candidate := range g[name].templates {
		if candidate.cost <= budget && (candidate.needs == "" || slices.Contains(flags, candidate.needs)) {
			weights += candidate.weight
			if r.IntN(weights) < candidate.weight {
				p.template = candidate
			}
		}
	}
	spare := budget - p.template.cost
	for _, ref := range p.template.references {
		parts := make([]*phrase, ref.count)
		for i := range parts {
			// Most parts use less than their share, so the shares add up to more than the whole.
			share := min(spare, 3*spare/(len(p.template.references)*ref.count+2))
			parts[i] = g.expand(r, ref.rule, ref.apply(flags), g[ref.rule].cost+share)
		}
		p.parts = append(p.parts, parts)
	}
	return p
}

// apply returns the flags within a reference.
func (ref reference) apply(flags []string) []string {
	for _, change := range ref.changes {
		flags = slices.DeleteFunc(slices.Clone(flags), func(flag string) bool { return flag == change[1:] })
		if change[0] == '+' {
			flags = append(flags, change[1:])
			slices.Sort(flags)
		}
	}
	return flags
}

func (p *phrase) String() string {
	var b strings.Builder
	for i, literal := range p.template.literals {
		b.WriteString(literal)
		if i < len(p.parts) {
			for _, part := range p.parts[i] {
				b.WriteString(part.String())
			}
		}
	}
	return b.String()
}

// all returns every text of a rule that is not recursive, and has neither flags nor counts.
func (g grammar) all(name string) (texts []string) {
	for _, p := range g[name].templates {
		prefixes := p.literals[:1]
		for i, ref := range p.references {
			var longer []string
			for _, part := range g.all(ref.rule) {
				for _, prefix := range prefixes {
					longer = append(longer, prefix+part+p.literals[i+1])
				}
			}
			prefixes = longer
		}
		texts = append(texts, prefixes...)
	}
	return texts
}
