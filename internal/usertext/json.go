package usertext

import (
	"fmt"
	"io"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// EscapeJSON escapes the unprintable characters that encoding/json leaves in strings, such as
// bidirectional overrides. It is for logs, which people read too. The document decodes as before.
func EscapeJSON(document []byte) []byte {
	escaped := make([]byte, 0, len(document))
	for _, r := range string(document) {
		if r <= ' ' || unicode.IsPrint(r) { // up to a space, it can only be JSON's own whitespace
			escaped = utf8.AppendRune(escaped, r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			escaped = fmt.Appendf(escaped, `\u%04x`, unit)
		}
	}
	return escaped
}

// A JSONLog applies EscapeJSON to each write, which must consist of whole documents.
type JSONLog struct{ To io.Writer }

func (l JSONLog) Write(documents []byte) (int, error) {
	if _, err := l.To.Write(EscapeJSON(documents)); err != nil {
		return 0, err
	}
	return len(documents), nil
}
