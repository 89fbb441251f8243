package setting

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func write(t *testing.T, content string) string {
	name := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(name, []byte(content), 0o600))
	return name
}

func TestSizeLimit(t *testing.T) {
	full := strings.Repeat("a", FileSizeMax)
	content, err := ReadFile(write(t, full))
	require.NoError(t, err)
	assert.Equal(t, FileSizeMax, len(content))
	_, err = ReadFile(write(t, full+"a"))
	assert.ErrorContains(t, err, "file is larger than 8 MiB")
}

func TestKeyWithByteOrderMarkIsRefused(t *testing.T) {
	for _, content := range []string{"\ufeffkey\r\n", "\xff\xfek\x00e\x00y\x00", "\xfe\xff\x00k\x00e\x00y"} {
		_, err := ReadKey("the key file", write(t, content))
		assert.ErrorContains(t, err, "byte order mark", "%q", content)
	}
	for content, want := range map[string]string{" key\r\n": "key", "\xff\xferandom": "\xff\xferandom"} {
		key, err := ReadKey("the key file", write(t, content))
		require.NoError(t, err)
		assert.Equal(t, want, string(key))
	}
}

func TestMissingSecretIsNotQuoted(t *testing.T) {
	for _, read := range []func(what, name string) ([]byte, error){ReadKey, ReadSecret} {
		_, err := read("the key file", "hunter2")
		require.ErrorIs(t, err, fs.ErrNotExist)
		assert.Contains(t, err.Error(), "the key file")
		assert.NotContains(t, err.Error(), "hunter2")
	}
}
