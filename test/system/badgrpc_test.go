//go:build root

package system

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	reflection "google.golang.org/grpc/reflection/grpc_reflection_v1"
	statuses "google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// badGRPC returns malformed gRPC requests, and well-formed ones that must be rejected.
func badGRPC(c *cluster) []refusal {
	acquire := func(wants ...api.LockSpec) func(*testing.T) (string, string) {
		return c.raw(api.Command{Op: api.OpAcquire, Owner: "o", Specs: wants})
	}
	const inspect = "/lockd.v1.Lockd/Inspect"
	return []refusal{
		{"an empty name", acquire(backend.Exclusive("")), "invalid", "1..512 bytes"},
		{"a name that is not UTF-8", acquire(backend.Exclusive("\xff")), "invalid", "UTF-8"},
		{"a name twice", acquire(backend.Exclusive("a"), backend.Shared("a")), "invalid", "all distinct"},
		{"no name", acquire(), "invalid", "1..64"},
		{"a semaphore as a lock", acquire(backend.Exclusive("rooms")), "kind_conflict", "is currently a semaphore"},
		{"a lock as a semaphore", acquire(backend.Permits("before", 1, 4)), "kind_conflict", "use another name"},
		{"no permits", acquire(backend.Permits("rooms", 0, 3)), "invalid", "permits"},
		{"releasing what is not held", c.raw(api.Command{Op: api.OpRelease, Grant: 1}), "not_held", "nothing was changed"},
		{"a TTL out of range", c.do(api.Command{
			Op: api.OpOpen, Nonce: api.Nonce{Hi: 1, Lo: 3}, Secret: api.Secret{1}, TTL: 1,
		}), "invalid", "500ms..24h"},
		{"speaking for another session", c.closeHolder, "bad_secret", "wrong secret"},
		{"an unknown session", c.attach(999999), "refused", "session gone"},
		{"a malformed message", c.call(inspect, []byte("\xff\xff\xff")), "gRPC Internal", "unmarshal"},
		{"a message cut short", c.call(inspect, []byte("\x0a\x40abc")), "gRPC Internal", "unmarshal"},
		{"a message of 2 MiB", c.call(inspect, make([]byte, 2<<20)), "gRPC ResourceExhausted",
			"larger than max (2097152 vs. 1048576)"},
		{"inspecting a 513-byte name", c.call(inspect, append([]byte("\x0a\x81\x04"), strings.Repeat("n", 513)...)),
			"gRPC InvalidArgument", "1..512 bytes"},
		{"an unknown method", c.call("/lockd.v1.Lockd/Steal", nil), "gRPC Unimplemented", "unknown method"},
		{"an unknown service", c.call("/mvccpb.Store/Read", nil), "gRPC Unimplemented", "mvccpb.Store"},
		{"a client that uses reflection", c.reflectionClient, "gRPC OK", "Inspect finds"},
	}
}

func (c *cluster) dial(t *testing.T) *remote.Backend {
	t.Helper()
	b, err := remote.Open(strings.Split(c.endpoints(), ","), remote.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = b.Close() })
	return b
}

// do sends one command and returns the state machine's status.
func (c *cluster) do(command api.Command) func(*testing.T) (string, string) {
	return func(t *testing.T) (string, string) { return answered(t, c.dial(t), command) }
}

// closeHolder tries to close another client's session.
func (c *cluster) closeHolder(t *testing.T) (string, string) {
	id := api.SessionID(number(t, c.show("before").Holders[0].Session))
	return c.do(api.Command{Op: api.OpClose, Session: id, Seq: 1})(t)
}

// raw is like do, but in a new session.
func (c *cluster) raw(command api.Command) func(*testing.T) (string, string) {
	return func(t *testing.T) (string, string) {
		b := c.dial(t)
		opened, err := b.Do(t.Context(), api.Command{
			Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: 60 * api.Second,
		})
		if err != nil || opened.Status != api.StatusOK {
			t.Fatalf("open: %+v, %v", opened, err)
		}
		command.Session, command.Seq = opened.Session, 1
		outcome, message := answered(t, b, command)
		closing := api.Command{Op: api.OpClose, Session: opened.Session, Seq: 2}
		// A client resends its commands when it moves to the leader, and a duplicate close
		// finds no session.
		r, err := b.Do(t.Context(), closing)
		if err != nil || r.Status != api.StatusOK && r.Status != api.StatusSessionGone {
			t.Errorf("close: %+v, %v", r, err)
		}
		return outcome, message
	}
}

func answered(t *testing.T, b *remote.Backend, command api.Command) (string, string) {
	t.Helper()
	r, err := b.Do(t.Context(), command)
	if err != nil {
		return "refused", err.Error()
	}
	why := backend.ErrorOf(r)
	if command.Op == api.OpAcquire {
		why = backend.Refusal(command.Specs, r)
	}
	return r.Status.String(), fmt.Sprint(why)
}

func (c *cluster) attach(id api.SessionID) func(*testing.T) (string, string) {
	return func(t *testing.T) (string, string) {
		_, err := c.dial(t).Attach(t.Context(), backend.Attachment{Session: id, Renewal: 1})
		return "refused", fmt.Sprint(err)
	}
}

// bytesCodec sends bytes unchanged.
type bytesCodec struct{}

func (bytesCodec) Marshal(v any) ([]byte, error)   { return *v.(*[]byte), nil }
func (bytesCodec) Unmarshal(b []byte, v any) error { *v.(*[]byte) = b; return nil }
func (bytesCodec) Name() string                    { return "proto" }

func (c *cluster) conn(t *testing.T) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient(c.nodes[1].Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// call sends bytes as a message.
func (c *cluster) call(method string, message []byte) func(*testing.T) (string, string) {
	return func(t *testing.T) (string, string) {
		var answer []byte
		err := c.conn(t).Invoke(t.Context(), method, &message, &answer, grpc.ForceCodec(bytesCodec{}))
		return "gRPC " + statuses.Code(err).String(), statuses.Convert(err).Message()
	}
}

// reflectionClient inspects a lock using only gRPC reflection, without lockd's generated code.
func (c *cluster) reflectionClient(t *testing.T) (string, string) {
	conn := c.conn(t)
	names, files := reflected(t, conn)
	found, err := files.FindDescriptorByName("lockd.v1.Lockd")
	if err != nil {
		t.Fatalf("among %v: %v", names, err)
	}
	method := found.(protoreflect.ServiceDescriptor).Methods().ByName("Inspect")
	ask, answer := dynamicpb.NewMessage(method.Input()), dynamicpb.NewMessage(method.Output())
	ask.Set(method.Input().Fields().ByName("name"), protoreflect.ValueOfString("before"))
	if err := conn.Invoke(t.Context(), "/lockd.v1.Lockd/Inspect", ask, answer); err != nil {
		return "gRPC " + statuses.Code(err).String(), statuses.Convert(err).Message()
	}
	token := uint64(0)
	locks := answer.Get(method.Output().Fields().ByName("locks")).List()
	for i := range locks.Len() {
		lock := locks.Get(i).Message()
		holders := lock.Get(lock.Descriptor().Fields().ByName("holders")).List()
		for k := range holders.Len() {
			holder := holders.Get(k).Message()
			token = holder.Get(holder.Descriptor().Fields().ByName("token")).Uint()
		}
	}
	if want := number(t, c.show("before").Holders[0].Token); token != want {
		t.Errorf("it finds token %d, not %d, in %v", token, want, answer)
	}
	return "gRPC " + codes.OK.String(), fmt.Sprintf("among %v Inspect finds token %d", names, token)
}

// reflected returns the names of all services, and the descriptors of lockd's.
func reflected(t *testing.T, conn *grpc.ClientConn) ([]string, *protoregistry.Files) {
	t.Helper()
	stream, err := reflection.NewServerReflectionClient(conn).ServerReflectionInfo(t.Context())
	require.NoError(t, err)
	asked := func(ask *reflection.ServerReflectionRequest) *reflection.ServerReflectionResponse {
		require.NoError(t, stream.Send(ask))
		answer, err := stream.Recv()
		require.NoError(t, err)
		return answer
	}
	var names []string
	list := &reflection.ServerReflectionRequest{MessageRequest: &reflection.ServerReflectionRequest_ListServices{}}
	for _, s := range asked(list).GetListServicesResponse().GetService() {
		names = append(names, s.GetName())
	}
	symbol := &reflection.ServerReflectionRequest_FileContainingSymbol{FileContainingSymbol: "lockd.v1.Lockd"}
	var set descriptorpb.FileDescriptorSet
	for _, b := range asked(
		&reflection.ServerReflectionRequest{MessageRequest: symbol}).GetFileDescriptorResponse().GetFileDescriptorProto() {
		var file descriptorpb.FileDescriptorProto
		require.NoError(t, proto.Unmarshal(b, &file))
		set.File = append(set.File, &file)
	}
	files, err := protodesc.NewFiles(&set)
	require.NoError(t, err)
	return names, files
}
