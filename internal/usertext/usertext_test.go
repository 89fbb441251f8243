package usertext_test

import (
	"encoding/json"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
)

func TestUnprintableCharactersAreReplaced(t *testing.T) {
	const text = "größe 1\n\t\x1b[2J\u009b\u202e\xff"
	require.Equal(t, "größe 1???[2J???", strings.ReplaceAll(usertext.Line(text), "\ufffd", "?"))
	require.Equal(t, "größe 1\n\t?[2J???", strings.ReplaceAll(usertext.Lines(text), "\ufffd", "?"))
	require.Equal(t, `"größe 1\n\t\x1b[2J\u009b\u202e\xff"`, usertext.Quote(text))
}

func TestLongInputIsShortened(t *testing.T) {
	name := strings.Repeat("x", api.NameSizeMax)
	require.Equal(t, `"`+name+`"`, usertext.Quote(name))
	require.Equal(t, `"`+name[:64]+`"... (513 bytes)`, usertext.Quote(name+"x"))

	message := usertext.Message("open " + strings.Repeat(name, 100) + ": too long\nadvice")
	require.Regexp(t, `^open x{195}\.\.\. \(50815 more bytes\) \.\.\.x{190}: too long\nadvice$`, message)

	name = strings.Repeat("\x01", api.NameSizeMax)
	message = usertext.Quote(name) + usertext.Quote(name) + usertext.Command("lockd free", name)
	require.Equal(t, message, usertext.Message(message))
}

func TestCommand(t *testing.T) {
	for operand, want := range map[string]string{
		"db/größe-1": "lockd free db/größe-1",
		"it's $HOME": `lockd free 'it'\''s $HOME'`,
		"-x":         "lockd free -- -x",
		"a\n":        `lockd free $'a\012'`,
	} {
		require.Equal(t, want, usertext.Command("lockd free", operand))
	}
}

func TestShellsReadWordsBack(t *testing.T) {
	words := []string{"", "~", "#", "{a,b}", "a=b", "\u202e1", "\ufffd", "\xff", "\n'$(echo ran)'", "\n\\'; echo ran #"}
	for c := range rune(0xff) {
		words = append(words, string(c+1), "a"+string(c+1)+"7", string(c+1)+"$(echo ran)")
	}
	script := `printf '%s\0'`
	for _, word := range words {
		quoted := usertext.Word(word)
		require.Equal(t, quoted, usertext.Line(quoted))
		script += " " + quoted
	}
	for _, shell := range []string{"bash", "sh"} {
		out, err := exec.Command(shell, "-c", script).Output()
		require.NoError(t, err)
		got := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
		require.Len(t, got, len(words), shell)
		for i, word := range words {
			literal, isEscaped := strings.CutPrefix(usertext.Word(word), "$'")
			if shell == "sh" && isEscaped && got[i] == "$"+strings.TrimSuffix(literal, "'") {
				continue // a shell without $'...' has expanded nothing
			}
			require.Equal(t, word, got[i], shell)
		}
	}
}

func TestJSONLogIsPrintableAndExact(t *testing.T) {
	const text = "größe\n\x7f\u009b\\\u202e\U000e0001"
	var log strings.Builder
	require.NoError(t, json.NewEncoder(usertext.JSONLog{To: &log}).Encode(text))
	require.Equal(t, `"größe\n\u007f\u009b\\\u202e\udb40\udc01"`+"\n", log.String())
	var decoded string
	require.NoError(t, json.Unmarshal([]byte(log.String()), &decoded))
	require.Equal(t, text, decoded)
}
