// Package etcdserver tests a program that links both lockd and etcd's own lock and election
// packages. It would panic before the first test if they registered the same protobuf name.
package etcdserver

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/transport/etcd"
)

func etcdFiles() []protoreflect.FileDescriptor {
	return []protoreflect.FileDescriptor{v3lockpb.File_v3lock_proto, v3electionpb.File_v3election_proto}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T) (address string) {
	t.Helper()
	s, err := server.Open(server.Config{
		Node: cluster.Config{
			ID: "a", DataDir: t.TempDir(), Listen: "127.0.0.1:0", BootstrapExpect: 1,
			BootstrapWait: time.Millisecond,
		},
		Protocols: []server.Protocol{etcd.Protocol{}},
	})
	check(t, err)
	t.Cleanup(func() { check(t, s.Abort()) })
	check(t, s.Node().WaitHealthy(t.Context()))
	return s.Addr().String()
}

// Every message has etcd's fields, with the same names, numbers and types.
func TestMessages(t *testing.T) {
	for _, file := range etcdFiles() {
		for _, want := range protodesc.ToFileDescriptorProto(file).MessageType {
			for _, field := range want.Field {
				if field.TypeName != nil {
					*field.TypeName = strings.Replace(*field.TypeName, string(file.Package()), "lockd.etcd", 1)
				}
			}
			ours, err := protoregistry.GlobalTypes.FindMessageByName(protoreflect.FullName("lockd.etcd." + want.GetName()))
			check(t, err)
			if got := protodesc.ToDescriptorProto(ours.Descriptor()); !proto.Equal(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
		}
	}
}

// Every method has etcd's JSON path, where a malformed body is a bad request.
func TestPaths(t *testing.T) {
	address := start(t)
	for _, file := range etcdFiles() {
		for _, method := range protodesc.ToFileDescriptorProto(file).Service[0].Method {
			path := proto.GetExtension(method.Options, annotations.E_Http).(*annotations.HttpRule).GetPost()
			response, err := http.Post("http://"+address+path, "application/json", strings.NewReader("?"))
			check(t, err)
			check(t, response.Body.Close())
			if response.StatusCode != http.StatusBadRequest {
				t.Errorf("POST %s: got %s, want 400", path, response.Status)
			}
		}
	}
}

// etcd's generated clients call every method.
func TestMethods(t *testing.T) {
	ctx := t.Context()
	conn, err := grpc.NewClient(start(t), grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(t, err)
	defer conn.Close()
	lease, err := etcdserverpb.NewLeaseClient(conn).LeaseGrant(ctx, &etcdserverpb.LeaseGrantRequest{TTL: 600})
	check(t, err)

	locks := v3lockpb.NewLockClient(conn)
	held, err := locks.Lock(ctx, &v3lockpb.LockRequest{Name: []byte("x"), Lease: lease.ID})
	check(t, err)
	if want := fmt.Sprintf("x/%x", lease.ID); string(held.Key) != want {
		t.Errorf("got the key %q, want %q", held.Key, want)
	}
	_, err = locks.Unlock(ctx, &v3lockpb.UnlockRequest{Key: held.Key})
	check(t, err)

	elections := v3electionpb.NewElectionClient(conn)
	election := &v3electionpb.LeaderRequest{Name: []byte("e")}
	won, err := elections.Campaign(ctx, &v3electionpb.CampaignRequest{
		Name: election.Name, Lease: lease.ID, Value: []byte("first"),
	})
	check(t, err)
	leaders, err := elections.Observe(ctx, election)
	check(t, err)
	observed, err := leaders.Recv()
	check(t, err)
	_, err = elections.Proclaim(ctx, &v3electionpb.ProclaimRequest{Leader: won.Leader, Value: []byte("second")})
	check(t, err)
	current, err := elections.Leader(ctx, election)
	check(t, err)
	if string(observed.Kv.Value) != "first" || string(current.Kv.Value) != "second" {
		t.Errorf("got the values %q and %q, want first and second", observed.Kv.Value, current.Kv.Value)
	}
	_, err = elections.Resign(ctx, &v3electionpb.ResignRequest{Leader: won.Leader})
	check(t, err)
}
