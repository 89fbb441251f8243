// Package usertext formats text that a user or another client has chosen: a name, an owner, a
// label, a reason, a value or a job's output. Printed as it is, such text could control a terminal,
// forge a line of a log, or run as part of a command that an operator pastes.
//
// Use Line in a table or a sentence, Quote in an error, and Command for a suggested command. JSON
// and raw output need none of them. The Python and JavaScript clients follow the same rules.
package usertext

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
)

const (
	// quotedSizeMax is the size of the longest lock name, so that every valid name is quoted whole.
	quotedSizeMax = 512
	// startLength is how many characters of a longer input are quoted: enough to recognize it.
	startLength = 64
	// messageLineSizeMax leaves room for several names in which every byte is escaped.
	messageLineSizeMax = 8 << 10
	// messageEndSize is how many bytes stay at each end of a longer line.
	messageEndSize = 200
)

// Line replaces each character that is not printable with U+FFFD. That includes newlines, escapes,
// bidirectional overrides, and bytes that are not UTF-8.
func Line(s string) string { return replaceUnprintable(s, "") }

// Lines is like Line, but keeps newlines and tabs.
func Lines(s string) string { return replaceUnprintable(s, "\n\t") }

func replaceUnprintable(s, kept string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) || strings.ContainsRune(kept, r) {
			return r
		}
		return unicode.ReplacementChar
	}, s)
}

// Quote is like strconv.Quote, but shows only the start and the size of an input that is longer
// than any valid name: "abc"... (70000 bytes).
func Quote(s string) string {
	if len(s) <= quotedSizeMax {
		return strconv.Quote(s)
	}
	return fmt.Sprintf("%.*q... (%d bytes)", startLength, s, len(s))
}

// Message is Lines for a finished error message, in which another library might have repeated an
// input of any size. It omits the middle of a very long line, because the cause is at the end.
func Message(s string) string {
	lines := strings.Split(s, "\n")
	for i, line := range lines {
		if len(line) > messageLineSizeMax {
			lines[i] = fmt.Sprintf("%s... (%d more bytes) ...%s",
				line[:messageEndSize], len(line)-2*messageEndSize, line[len(line)-messageEndSize:])
		}
	}
	return Lines(strings.Join(lines, "\n"))
}
