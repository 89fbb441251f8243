//go:build linux

package bridge

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/backend"
	_ "github.com/lockd-io/lockd/lockapi/local"
	_ "github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/backends"
)

// Package test/bridge kills real bridges.
//
//fault:bridge-death-frees-locks
func TestLocalLocksHaveALease(t *testing.T) {
	b, err := open(t.Context(), backends.Local(t))
	require.NoError(t, err)
	defer b.Close()
	require.True(t, b.Capabilities().Expiry)
}

func TestMemoryIsRefused(t *testing.T) {
	_, err := open(t.Context(), "mem://")
	require.ErrorIs(t, err, backend.ErrUnsupported)
}

func TestRequestHasALimit(t *testing.T) {
	url := strings.Repeat("u", requestSizeMax-len(`{"url":""}`+"\n"))
	q, err := readRequest(strings.NewReader(`{"url":"` + url + `"}` + "\n"))
	require.NoError(t, err)
	require.Equal(t, url, q.URL)

	input := strings.NewReader(`{"url":"u` + url + `"}` + "\n")
	_, err = readRequest(input)
	require.ErrorIs(t, err, backend.ErrInvalid)
	require.ErrorContains(t, err, "longer than 64 KiB")
	require.Equal(t, 1, input.Len(), "bytes left unread")
}
