package fence_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/fence"
	"github.com/lockd-io/lockd/test/kit/leaktest"
)

// A process with writerFile in its environment is a writer of TestProcesses.
const (
	writerFile  = "FENCE_TEST_FILE"
	writerToken = "FENCE_TEST_TOKEN"
	writers     = 4
)

func TestMain(m *testing.M) {
	if path := os.Getenv(writerFile); path != "" {
		os.Exit(write(path, os.Getenv(writerToken)))
	}
	leaktest.Main(m)
}

// write writes with every fourth token from the given one.
func write(path, first string) int {
	token, err := strconv.Atoi(first)
	for i := 0; i < 100 && err == nil; i++ {
		err = fence.WriteFile(path, []byte(strconv.Itoa(token)), 0o600, lockapi.Token(token))
		if errors.Is(err, fence.ErrStale) {
			err = nil
		}
		token += writers
	}
	if err != nil {
		fmt.Println(err)
		return 1
	}
	return 0
}

// A lower token than one that has read or written the file is refused, and changes nothing.
//
//fault:stale-token-accepted
func TestFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "report")
	content := ""
	for i, step := range []struct {
		read  bool
		token lockapi.Token
		stale bool
	}{
		{token: 7}, {token: 7}, {token: 6, stale: true},
		{token: 9}, {token: 7, stale: true},
		{read: true, token: 9}, {read: true, token: 8, stale: true},
		{read: true, token: 100}, {token: 99, stale: true}, {token: 100}, {token: 101}, {token: 100, stale: true},
	} {
		var err error
		if data := fmt.Sprint("step ", i); step.read {
			var got []byte
			if got, err = fence.ReadFile(path, step.token); err == nil && string(got) != content {
				t.Errorf("step %d: read %q, not %q", i, got, content)
			}
		} else if err = fence.WriteFile(path, []byte(data), 0o662, step.token); err == nil {
			content = data
		}
		if errors.Is(err, fence.ErrStale) != step.stale || err != nil && !step.stale {
			t.Errorf("step %d: %v", i, err)
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != content {
			t.Errorf("step %d: the file has %q, not %q (%v)", i, got, content, err)
		}
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o662 {
		t.Errorf("got %v, %v; want %v", info.Mode(), err, 0o662)
	}
	if names, err := filepath.Glob(path + "*"); err != nil || len(names) != 2 {
		t.Errorf("files: %q, %v", names, err)
	}
}

// A read of a missing file records the token too.
func TestNoFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "report")
	_, err := fence.ReadFile(path, 2)
	assert.ErrorIs(t, err, fs.ErrNotExist)
	assert.ErrorIs(t, fence.WriteFile(path, nil, 0o600, 1), fence.ErrStale)
}

// Without a directory, the token is not stored, so the caller must not conclude that the file is
// empty.
//
//fault:unfenced-read-looks-empty
func TestNoDirectory(t *testing.T) {
	if _, err := fence.ReadFile(filepath.Join(t.TempDir(), "missing", "report"), 2); err == nil ||
		errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v; want an error other than ErrNotExist", err)
	}
}

// The token in the file might never have reached the disk, so an access with the same one stores it
// again.
func TestSameTokenIsStoredAgain(t *testing.T) {
	path := filepath.Join(t.TempDir(), "report")
	require.NoError(t, fence.WriteFile(path, nil, 0o600, 2))
	first, err := os.ReadFile(path + ".fence")
	require.NoError(t, err)
	_, err = fence.ReadFile(path, 2)
	require.NoError(t, err)
	if second, err := os.ReadFile(path + ".fence"); err != nil || string(second) == string(first) {
		t.Errorf("got %q, %v; want the record of another access", second, err)
	}
}

func TestFileInvalid(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "report")
	for _, token := range []lockapi.Token{0, 1 << 63} {
		if err := fence.WriteFile(path, nil, 0o600, token); !errors.Is(err, lockapi.ErrInvalid) {
			t.Errorf("token %d: %v", token, err)
		}
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 0 {
		t.Errorf("got %v, %v; want no files", files, err)
	}
	for _, damaged := range []string{
		"7", "0000000000000000007x 0000000000000001\n", "00000000000000000007 0000000000000001\n\n",
		"99999999999999999999 0000000000000001\n", "10000000000000000000 0000000000000001\n",
		"00000000000000000007 ../../0000000001\n",
	} {
		require.NoError(t, os.WriteFile(path+".fence", []byte(damaged), 0o600))
		if err := fence.WriteFile(path, nil, 0o600, 8); err == nil || errors.Is(err, fence.ErrStale) {
			t.Errorf("token file %q: %v", damaged, err)
		}
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("token file %q: the file was written (%v)", damaged, err)
		}
	}
}

// Several processes write at the same time, and the content never goes back to a lower token.
func TestProcesses(t *testing.T) {
	path := filepath.Join(t.TempDir(), "counter")
	ended := make(chan error)
	for i := range writers {
		cmd := exec.Command(os.Args[0])
		cmd.Env = append(os.Environ(), writerFile+"="+path, writerToken+"="+strconv.Itoa(i+1))
		go func() {
			out, err := cmd.CombinedOutput()
			if err != nil {
				err = fmt.Errorf("%w: %s", err, out)
			}
			ended <- err
		}()
	}
	last := 0
	look := func() {
		text, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) && last == 0 {
			return
		}
		now, bad := strconv.Atoi(string(text))
		if err != nil || bad != nil || now < last {
			t.Errorf("the file has %q after %d (%v)", text, last, err)
		}
		last = now
	}
	for running := writers; running > 0; look() {
		select {
		case err := <-ended:
			running--
			assert.NoError(t, err)
		default:
		}
	}
	if last != 100*writers {
		t.Errorf("at the end it has %d", last)
	}
}
