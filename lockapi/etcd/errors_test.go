package etcd

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/lockapi/backend"
)

func TestCredentialsAreBlamedOnlyIfEtcdDoes(t *testing.T) {
	b := newStore().open(t)
	for err, blamed := range map[error]bool{
		rpctypes.ErrGRPCAuthFailed:       true,
		rpctypes.ErrGRPCPermissionDenied: true,
		rpctypes.ErrGRPCInvalidAuthToken: true,
		rpctypes.ErrGRPCUserEmpty:        true,
		rpctypes.ErrGRPCTooManyOps:       false,
		rpctypes.ErrGRPCRequestTooLarge:  false,
		rpctypes.ErrGRPCLeaseTTLTooLarge: false,
	} {
		for _, form := range []error{err, rpctypes.Error(err)} {
			assert.Equal(t, blamed, strings.Contains(b.failure(form).Error(), "credentials"), "%v", form)
		}
	}
}

// kine, which k3s uses, executes only the transactions that Kubernetes sends.
func TestPartialEtcdIsUnsupported(t *testing.T) {
	refusal := status.Error(codes.InvalidArgument, "etcdserver: unsupported operations in txn request")
	err := newStore().open(t).failure(refusal)
	assert.ErrorIs(t, err, backend.ErrUnsupported)
	assert.NotContains(t, err.Error(), "credentials")
}

func TestMistakeNamesItsSetting(t *testing.T) {
	b := newStore().open(t)
	for _, c := range []struct {
		cause, setting string
		retried        bool
	}{
		{"error reading server preface: remote error: tls: bad certificate", "cert and key", false},
		{"error reading server preface: remote error: tls: certificate required", "cert and key", false},
		{"error reading from server: remote error: tls: bad record MAC", "", true},
		{"error reading server preface: EOF", "use etcds://", true},
		{"transport: authentication handshake failed: EOF", "use etcd://", true},
	} {
		err := b.failure(status.Errorf(codes.Unavailable, "connection error: desc = %q", c.cause))
		assert.ErrorContains(t, err, c.setting)
		assert.Equal(t, c.retried, errors.Is(err, backend.ErrUnavailable), "%v", err)
	}
	_, err := backend.Open(t.Context(), "etcd://https://127.0.0.1:2379")
	assert.ErrorContains(t, err, "without http:// or https://")
}
