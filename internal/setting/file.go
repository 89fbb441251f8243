// Package setting reads settings as people type and save them, whether they come from a flag, a
// variable, a file or a URL.
//
// An ordinary variant, such as a space after a comma, means the same as the clean value. An
// ambiguous one is an error. No error quotes its input, which might be a misplaced secret. The
// Python and JavaScript clients agree with this package on clients/testdata/typed.json.
package setting

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// FileSizeMax limits a file with settings, a policy, certificates or a key, so that a wrong file
// cannot exhaust the memory. A system's whole CA bundle takes 3% of it.
const FileSizeMax = 8 << 20

// byteOrderMark is what Windows tools put at the start of a UTF-8 file.
const byteOrderMark = "\ufeff"

// ReadFile returns a file's bytes, unless it has more than FileSizeMax. The file can be a pipe.
func ReadFile(name string) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, FileSizeMax+1))
	if len(content) > FileSizeMax {
		return nil, fmt.Errorf("%s is larger than %d MiB: check that it is the right file", name, FileSizeMax>>20)
	}
	return content, err
}

// ReadText returns the UTF-8 text in a file, as ReadFile and Text do.
func ReadText(name string) ([]byte, error) {
	content, err := ReadFile(name)
	if err != nil {
		return nil, err
	}
	return Text(name, content)
}

// Text returns the content of the named file without a byte order mark. It refuses UTF-16.
func Text(name string, content []byte) ([]byte, error) {
	if isUTF16(content) {
		return nil, fmt.Errorf("%s has the byte order mark of UTF-16: save it as UTF-8", name)
	}
	return bytes.TrimPrefix(content, []byte(byteOrderMark)), nil
}

// ReadSecret is ReadText for a file that can contain a secret. If the file cannot be opened, the
// error calls it what, such as "the auth token file", because name might be the secret itself.
func ReadSecret(what, name string) ([]byte, error) {
	text, err := ReadText(name)
	return text, withoutName(what, err)
}

// ReadKey returns the shared key in a file, as Key does. Its errors are like ReadSecret's.
func ReadKey(what, name string) ([]byte, error) {
	content, err := ReadFile(name)
	if err != nil {
		return nil, withoutName(what, err)
	}
	return Key(name, content)
}

// Key returns a shared key without the white space around it. source names it in an error.
//
// It refuses a byte order mark instead of dropping it. A key can be any bytes, so other processes
// might be using this one with its mark.
func Key(source string, content []byte) ([]byte, error) {
	if bytes.HasPrefix(content, []byte(byteOrderMark)) || isUTF16(content) {
		return nil, fmt.Errorf("%s begins with a byte order mark, which would be part of the key: "+
			"save the key as UTF-8 without a mark, for every node and client", source)
	}
	return bytes.TrimSpace(content), nil
}

// isUTF16 reports whether content has a mark of UTF-16 and then a Latin character. The mark alone
// would match one random key in 32,768.
func isUTF16(content []byte) bool {
	return bytes.HasPrefix(content, []byte("\xfe\xff\x00")) ||
		bytes.HasPrefix(content, []byte("\xff\xfe")) && len(content) > 3 && content[3] == 0
}

func withoutName(what string, err error) error {
	if failed, is := errors.AsType[*fs.PathError](err); is && failed.Op == "open" {
		return fmt.Errorf("cannot open %s: %w (the setting is not shown, in case it is the secret itself)",
			what, failed.Err)
	}
	return err
}
