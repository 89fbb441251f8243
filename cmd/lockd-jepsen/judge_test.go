package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen"
	_ "github.com/lockd-io/lockd/test/kit/isolate"
)

func TestJudgeIgnoresAByteOrderMark(t *testing.T) {
	const line = `{"client":1,"name":"x","token":33,"from":25,"to":40}`
	verdict := func(text string) jepsen.Verdict {
		check, err := new(judgeFlags).load("-", strings.NewReader(text))
		require.NoError(t, err)
		return check().Verdict
	}
	require.Equal(t, verdict(line), verdict("\ufeff"+line))
}

func TestJudgeStopsReadingAtItsLimit(t *testing.T) {
	const sizeMax = 2 * chunkSize
	for _, size := range []int{0, chunkSize - 1, chunkSize + 1, sizeMax} {
		text, err := readText(strings.NewReader(strings.Repeat("x", size)), sizeMax)
		require.NoError(t, err)
		require.Equal(t, size, len(text))
	}
	for size, unread := range map[int]int{sizeMax + 1: 0, sizeMax + 2*chunkSize: chunkSize} {
		in := strings.NewReader(strings.Repeat("x", size))
		_, err := readText(in, sizeMax)
		require.ErrorIs(t, err, errTooLarge)
		require.Equal(t, unread, in.Len())
	}
}

func TestJudgeRefusesALargeFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "sparse")
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	require.NoError(t, os.Truncate(path, inputSizeMax+1))
	_, err := readInput(path, nil)
	require.ErrorContains(t, err, "larger than 256 MiB")
}
