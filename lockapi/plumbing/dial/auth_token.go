package dial

import (
	"bytes"
	"context"
	"fmt"
	"net"

	"github.com/lockd-io/lockd/internal/setting"
)

// authTokenSizeMax is below the node's limit on request headers.
const authTokenSizeMax = 4096

// Loopback connects to an address that will get an auth token without TLS. The error is ErrClear if
// the address leads to another host.
func Loopback(ctx context.Context, connect Func, address string) (net.Conn, error) {
	c, err := connect(ctx, address)
	if err != nil {
		return nil, err
	}
	if to, ok := c.RemoteAddr().(*net.TCPAddr); ok && !to.IP.IsLoopback() {
		_ = c.Close()
		return nil, ErrClear
	}
	return c, nil
}

// ReadAuthToken returns the auth token in a file, or "" if file is "". Call it for each connection,
// so that the auth token can be rotated.
func ReadAuthToken(file string) (string, error) {
	if file == "" {
		return "", nil
	}
	text, err := setting.ReadSecret("the auth token file", file)
	if err != nil {
		return "", err
	}
	authToken := bytes.TrimSpace(text)
	if len(authToken) == 0 || len(authToken) > authTokenSizeMax ||
		bytes.ContainsFunc(authToken, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", fmt.Errorf("%s contains no auth token: expected one word of at most %d letters and digits",
			file, authTokenSizeMax)
	}
	return string(authToken), nil
}
