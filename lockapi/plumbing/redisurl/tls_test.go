package redisurl

import (
	"crypto/tls"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
)

func TestTLSVersions(t *testing.T) {
	for version, works := range map[uint16]bool{tls.VersionTLS11: false, tls.VersionTLS12: true, tls.VersionTLS13: true} {
		t.Run(tls.VersionName(version), func(t *testing.T) {
			server := httptest.NewUnstartedServer(nil) // only its handshake is used
			server.TLS = &tls.Config{MinVersion: version, MaxVersion: version}
			server.StartTLS()
			defer server.Close()
			address := server.Listener.Addr().String()
			s, err := Open(&url.URL{Scheme: "rediss", Host: address, RawQuery: "skip_verify=true&dial_timeout=1m"}, Options{})
			require.NoError(t, err)
			defer s.Close()

			conn, err := s.All[0].Client.(*redis.Client).Options().Dialer(t.Context(), "tcp", address)
			if !works {
				require.ErrorContains(t, err, "protocol version")
				return
			}
			require.NoError(t, err)
			_ = conn.Close()
		})
	}
}
