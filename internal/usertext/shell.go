package usertext

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Command returns a command line that a user can paste into a shell. start is the trusted part,
// with all flags, such as "lockd revoke --force". The program receives exactly the given operands,
// and takes none of them for a flag.
func Command(start string, operands ...string) string {
	words := []string{start}
	if slices.ContainsFunc(operands, func(s string) bool { return strings.HasPrefix(s, "-") }) {
		words = append(words, "--")
	}
	for _, operand := range operands {
		words = append(words, Word(operand))
	}
	return strings.Join(words, " ")
}

// Word returns s as one word of a shell command, such as a flag's value. The result is printable,
// so Line does not change it.
//
// Unprintable text needs the $'...' of POSIX.1-2024. An older shell, such as dash 0.5.12, reads
// that as another word, but runs nothing in it.
func Word(s string) string {
	switch {
	case Line(s) != s:
		return "$'" + escapeBytes(s) + "'"
	case s == "" || strings.ContainsFunc(s, needsQuotes):
		// Inside single quotes, fish would take a backslash for an escape.
		return "'" + strings.NewReplacer(`'`, `'\''`, `\`, `'\\'`).Replace(s) + "'"
	}
	return s
}

func needsQuotes(r rune) bool {
	return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_./:@+,-", r)
}

// escapeBytes uses octal, in which an escape has a fixed length and does not depend on the locale.
// It never writes \', which would end the quotes in a shell without $'...'.
func escapeBytes(s string) string {
	var escaped strings.Builder
	for _, b := range []byte(s) {
		if b < utf8.RuneSelf && unicode.IsPrint(rune(b)) && b != '\'' && b != '\\' {
			escaped.WriteByte(b)
		} else {
			fmt.Fprintf(&escaped, `\%03o`, b)
		}
	}
	return escaped.String()
}
