package durable

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var errRejected = errors.New("rejected")

func acceptGood(from io.Reader) error {
	start := make([]byte, len("good"))
	if _, err := io.ReadFull(from, start); err != nil || string(start) != "good" {
		return errRejected
	}
	return nil
}

func writing(text string, result error) func(io.Writer) error {
	return func(to io.Writer) error {
		if _, err := io.WriteString(to, text); err != nil {
			return err
		}
		return result
	}
}

//fault:replace-without-verifying
func TestOnlyVerifiedContentReplaces(t *testing.T) {
	dir := t.TempDir()
	f := File{Path: filepath.Join(dir, "file"), Perm: 0o600, Verify: acceptGood}
	for _, c := range []struct {
		write   func(io.Writer) error
		err     error
		content string
	}{
		{writing("good 1", nil), nil, "good 1"},
		{writing("bad", nil), errRejected, "good 1"},
		{writing("good 2", io.ErrClosedPipe), io.ErrClosedPipe, "good 1"},
		{writing("good 3", nil), nil, "good 3"},
	} {
		assert.ErrorIs(t, f.Replace(c.write), c.err)
		content, err := os.ReadFile(f.Path)
		require.NoError(t, err)
		files, err := os.ReadDir(dir)
		require.NoError(t, err)
		if string(content) != c.content || len(files) != 1 {
			t.Errorf("got %q and the files %v; want only %q", content, files, c.content)
		}
	}
}

func TestWriteVerified(t *testing.T) {
	var to bytes.Buffer
	assert.NoError(t, WriteVerified(&to, writing("good, and more", nil), acceptGood))
	require.Equal(t, "good, and more", to.String(), "the content is incomplete")
	assert.ErrorIs(t, WriteVerified(&to, writing("bad, and more", nil), acceptGood), errRejected)
	assert.ErrorIs(t, WriteVerified(&to, writing("go", io.ErrNoProgress), acceptGood), io.ErrNoProgress)
}
