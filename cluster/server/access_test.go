package server

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/ticket"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/transport/etcd"
	"github.com/lockd-io/lockd/transport/resp"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// A rightsClient is an identity in TestRights. Its auth token is its name, and its rights apply to
// names under mine/.
type rightsClient struct {
	name   string
	rights access.Rights
	all    bool // on all names
}

// adminRights are what a policy grants with "admin". They are not tied to names.
const adminRights = access.Admin | access.Backup

func rightsClients() []rightsClient {
	return []rightsClient{
		{name: "all", rights: access.Acquire | access.Read | access.Release | adminRights | access.Script, all: true},
		{name: "acquire", rights: access.Acquire | access.Read | access.Script},
		{name: "read", rights: access.Read},
		{name: "release", rights: access.Release | access.Read},
		{name: "admin", rights: adminRights},
		{name: "backup", rights: access.Backup},
		{}, // without an auth token
	}
}

// may reports whether the rights table allows the action.
func (c *rightsClient) may(n *access.Need, name string) bool {
	switch enough := c.rights&n.Rights == n.Rights; n.Scope {
	case access.Public:
		return true
	case access.Known:
		return c.rights != 0
	case access.Somewhere:
		return enough
	case access.Named:
		return enough && (c.all || strings.HasPrefix(name, "mine/"))
	default:
		return enough && (c.all || n.Rights&adminRights != 0)
	}
}

// TestRights tries every action with every right, over the action's protocol, and checks the result
// against the rights table.
func TestRights(t *testing.T) {
	t.Parallel()
	s := startWithRights(t)
	for _, n := range access.Needs() {
		for _, c := range rightsClients() {
			for _, folder := range []string{"mine/", "others/"} {
				name := folder + strings.ReplaceAll(strings.Trim(n.Action, "/"), "/", ".") + c.name // free
				refusal := s.try(t, &n, c.name, name)
				if endsOwn(n.Action) { // the lock is free here, and only its holder is exempt
					n.Rights, n.Scope = access.Acquire, access.Named
				}
				if may := c.may(&n, name); may != (refusal == "") {
					t.Errorf("%s: %q may do it with %s: %t; the answer is %q", n.Action, c.name, name, may, refusal)
				}
			}
		}
	}
}

// A policyServer is a node whose policy defines the rightsClients, and a way to reach it.
type policyServer struct {
	*Server
	tls   *tls.Config // nil for plaintext
	conn  *grpc.ClientConn
	web   *http.Client
	rival *policyServer // creates other clients' locks, with the auth token "all"
}

// reach returns a way to a node. The protocols do not know whether it uses TLS.
func reach(t *testing.T, node *Server, secure *tls.Config) *policyServer {
	t.Helper()
	s := &policyServer{Server: node, tls: secure}
	s.rival = s
	var err error
	s.conn, err = grpc.NewClient("passthrough:///"+s.address(), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return s.dial(ctx, "h2") }))
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.conn.Close() })
	s.web = &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return s.dial(ctx) },
	}}
	t.Cleanup(s.web.CloseIdleConnections)
	return s
}

func (s *policyServer) dial(ctx context.Context, protocols ...string) (net.Conn, error) {
	if s.tls == nil {
		return new(net.Dialer).DialContext(ctx, "tcp", s.address())
	}
	dialer := tls.Dialer{Config: s.tls.Clone()}
	dialer.Config.NextProtos = protocols
	return dialer.DialContext(ctx, "tcp", s.address())
}

// try performs an action over its protocol, and returns the reason if it is denied.
func (s *policyServer) try(t *testing.T, n *access.Need, token, name string) string {
	return map[string]func(*testing.T, *access.Need, string, string) string{
		"lockd": s.command, "gRPC": s.call, "etcd": s.call, "HTTP": s.request, "Redis": s.redis, "Redis, etcd": s.login,
	}[n.Protocol](t, n, token, name)
}

func startWithRights(t *testing.T) *policyServer {
	t.Helper()
	policy := "identities:\n"
	for _, c := range rightsClients() {
		if c.name == "" {
			continue
		}
		prefix, rights := "mine/", c.name
		if c.all {
			prefix, rights = `""`, "acquire, read, release, admin"
		} else if c.rights&adminRights != 0 {
			prefix = `""`
		}
		policy += fmt.Sprintf("  - name: %s\n    auth-tokens: [%s]\n    rules: [{prefix: %s, rights: [%s]}]\n",
			c.name, access.HashAuthToken(c.name), prefix, rights)
	}
	return startWithPolicy(t, policy, nil)
}

func startWithPolicy(t *testing.T, policy string, audit io.Writer) *policyServer {
	t.Helper()
	s := start(t, Config{
		PolicyFile: writePolicy(t, policy), AuditWriter: audit,
		Protocols: []Protocol{resp.Protocol{Scripts: true}, etcd.Protocol{}},
	})
	require.NoError(t, s.node.WaitHealthy(t.Context()))
	return reach(t, s, nil)
}

// with returns a gRPC context that carries an auth token.
func with(t *testing.T, token string) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	if token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+token)
	}
	return ctx
}

// command sends a session command and returns the reason if it is denied.
func (s *policyServer) command(t *testing.T, n *access.Need, token, name string) string {
	ctx, cancel := context.WithCancel(with(t, token))
	defer cancel()
	md, _ := metadata.FromOutgoingContext(ctx)
	ctx = metadata.NewOutgoingContext(ctx, metadata.Join(md, wire.Format()))
	stream, err := lockdv1.NewLockdClient(s.conn).Stream(ctx)
	require.NoError(t, err)
	// A node rejects an open without a secret before it checks rights.
	c := api.Command{Secret: api.Secret{1}}
	for c.Op.String() != n.Action {
		c.Op++
	}
	if n.Scope == access.Named {
		c.Specs = []api.LockSpec{{Name: "mine/other"}, {Name: name}}
	}
	if c.Op == api.OpJob {
		c.Specs, c.Job = nil, &api.JobReport{Name: name, Action: api.JobForget}
	}
	out := wire.NewPacker()
	out.Command(api.AppendCommand(nil, &c))
	require.NoError(t, stream.SendMsg(out.Take(nil)[0]))
	for {
		frame, err := stream.Recv()
		switch {
		case err != nil:
			t.Fatalf("%s: got %v; want a response or a denial", n.Action, err)
		case len(frame.GetRefused()) > 0:
			return frame.GetRefused()[0].GetReason()
		case len(frame.GetOutcomes()) > 0:
			return ""
		}
	}
}

// endsOwn reports whether an action releases the client's own hold. It reveals a lock's state to
// other clients.
func endsOwn(action string) bool {
	return action == "POST /v1/locks/{name}/free" || action == "UNLOCK /v1/terraform/{name}"
}

// call calls a method with only a name in the request, and returns the reason if it is denied.
func (s *policyServer) call(t *testing.T, n *access.Need, token, name string) string {
	method, ofRange := strings.CutSuffix(n.Action, " of a range")
	method, ofAnother := strings.CutSuffix(method, " (other holder)")
	if method == "/etcdserverpb.Watch/Watch" {
		return s.watch(t, token, name)
	}
	service, short, _ := strings.Cut(strings.TrimPrefix(method, "/"), "/")
	input, output, streams := signature(t, service, short)
	if strings.HasSuffix(method, "/Observe") { // waits for a leader
		_ = s.rival.call(t, &access.Need{Action: "/v3electionpb.Election/Campaign"}, "all", name)
	}
	request := dynamicpb.NewMessage(input)
	setName(request, name)
	if ofRange {
		request.Set(input.Fields().ByName("range_end"), protoreflect.ValueOfBytes([]byte(name+"0")))
	}
	if ofAnother {
		setName(request, fmt.Sprintf("%s/%x", name, s.rival.lease(t, name+"/")))
	}
	if strings.HasSuffix(method, "/LeaseRevoke") || strings.HasSuffix(method, "/LeaseTimeToLive") {
		s.setLease(t, request, name)
	}
	ctx, cancel := context.WithCancel(with(t, token))
	defer cancel()
	stream, err := s.conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: streams, ClientStreams: true},
		method)
	require.NoError(t, err)
	if err := stream.SendMsg(request); err != nil && !errors.Is(err, io.EOF) {
		t.Fatalf("got %v; want the request to be sent", err)
	}
	if short != "Stream" { // Stream sends a hello unless it fails immediately
		_ = stream.CloseSend()
	}
	return refusal(stream.RecvMsg(dynamicpb.NewMessage(output)))
}

// signature returns a method's messages, and whether the server streams.
func signature(t *testing.T, service, method string) (input, output protoreflect.MessageDescriptor, streams bool) {
	find := func(name string) protoreflect.Descriptor {
		found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(name))
		require.NoError(t, err, name)
		return found
	}
	if strings.HasPrefix(service, "v3") { // etcd's lock and election services have no descriptors
		name := "lockd.etcd." + strings.Replace(method, "Observe", "Leader", 1)
		input = find(name + "Request").(protoreflect.MessageDescriptor)
		output = find(name + "Response").(protoreflect.MessageDescriptor)
		return input, output, method == "Observe"
	}
	m := find(service + "." + method).(protoreflect.MethodDescriptor)
	return m.Input(), m.Output(), m.IsStreamingServer()
}

// setName sets the field that names a request's target.
func setName(request *dynamicpb.Message, name string) {
	fields := request.Descriptor().Fields()
	if leader := fields.ByName("leader"); leader != nil {
		key := dynamicpb.NewMessage(leader.Message())
		setName(key, name)
		request.Set(leader, protoreflect.ValueOfMessage(key))
		return
	}
	for _, field := range []protoreflect.Name{"key", "name", "prefix"} {
		switch f := fields.ByName(field); {
		case f == nil:
		case f.Kind() == protoreflect.BytesKind:
			request.Set(f, protoreflect.ValueOfBytes([]byte(name)))
			return
		default:
			request.Set(f, protoreflect.ValueOfString(name))
			return
		}
	}
}

// setLease points a request at a new lease with one key.
func (s *policyServer) setLease(t *testing.T, request *dynamicpb.Message, key string) {
	fields := request.Descriptor().Fields()
	request.Set(fields.ByName("ID"), protoreflect.ValueOfInt64(s.rival.lease(t, key)))
	if keys := fields.ByName("keys"); keys != nil {
		request.Set(keys, protoreflect.ValueOfBool(true))
	}
}

// lease creates a key with a lease as the all-rights identity, and returns the lease. A key NAME/
// gets the lease ID appended, and so locks NAME.
func (s *policyServer) lease(t *testing.T, key string) int64 {
	ctx := with(t, "all")
	lease, err := pb.NewLeaseClient(s.conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 600})
	if strings.HasSuffix(key, "/") {
		key += fmt.Sprintf("%x", lease.GetID())
	}
	for again := err == nil; again; again = errors.Is(err, rpctypes.ErrGRPCTimeout) { // too old, after a pause
		_, err = pb.NewKVClient(s.conn).Put(ctx, &pb.PutRequest{Key: []byte(key), Lease: lease.ID})
	}
	require.NoError(t, err)
	return lease.ID
}

// refusal returns the error's message if it is a permission error.
func refusal(err error) string {
	s := status.Convert(err)
	if s.Code() == codes.PermissionDenied || strings.Contains(s.Message(), "user name is empty") ||
		strings.Contains(s.Message(), "table of rights") {
		return s.Message()
	}
	return ""
}

func (s *policyServer) watch(t *testing.T, token, name string) string {
	ctx, cancel := context.WithCancel(with(t, token))
	defer cancel()
	stream, err := pb.NewWatchClient(s.conn).Watch(ctx)
	require.NoError(t, err)
	create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte(name), StartRevision: 1}}
	if err := stream.Send(&pb.WatchRequest{RequestUnion: create}); err != nil && !errors.Is(err, io.EOF) {
		t.Fatalf("got %v; want the request to be sent", err)
	}
	r, err := stream.Recv()
	return refusal(err) + r.GetCancelReason()
}

// request sends an HTTP request and returns the reason if it is denied.
func (s *policyServer) request(t *testing.T, n *access.Need, token, name string) string {
	method, path, _ := strings.Cut(n.Action, " ")
	path, ofAnother := strings.CutSuffix(path, " (other holder)")
	path = strings.NewReplacer("{name}", url.PathEscape(name), "{id}", "1").Replace(path)
	if path == "/v1/locks" || path == "/v1/events" {
		path += "?prefix=" + url.QueryEscape(name)
	}
	body := io.Reader(nil)
	contentType := "application/json"
	switch {
	case strings.HasSuffix(method, "LOCK") && !ofAnother:
		body = strings.NewReader(`{"ID": "x"}`)
	case strings.HasSuffix(path, "/free") && ofAnother:
		s.rival.post(t, "all", strings.TrimSuffix(path, "free")+"hold", "", `{"hold_key":"anna's"}`, http.StatusOK)
		body = strings.NewReader(`{"force":true}`)
	case strings.HasPrefix(path, "/v1/tickets/"):
		specs := []api.LockSpec{backend.Exclusive("mine/other"), backend.Exclusive(name)}
		body = strings.NewReader(fmt.Sprintf(`{"ticket":%q}`, ticket.New(specs).Text()))
	case path == "/v1/restore":
		contentType = "application/octet-stream"
	}
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+s.address()+path, body)
	require.NoError(t, err)
	r.Header.Set("Content-Type", contentType)
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	r.Close = true
	response, err := s.web.Do(r)
	require.NoError(t, err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusUnauthorized && response.StatusCode != http.StatusForbidden {
		return ""
	}
	var why struct{ Error, Code string }
	if err := json.NewDecoder(response.Body).Decode(&why); err != nil || response.StatusCode == http.StatusUnauthorized &&
		token != "" && why.Code != "secret" {
		t.Errorf("%s as %q: %s, %v", n.Action, token, response.Status, err)
	}
	if why.Code == "secret" { // the session's secret is missing
		return ""
	}
	return why.Error
}

// redisWords maps the Redis protocol's actions to commands. KEY is a lock name, held by another
// client if the action says so.
func redisWords() map[string]string {
	return map[string]string{
		"read or delete one's own key": "PING", // creating one needs more: see TestReleaseWithoutTheRight in transport/resp
		"read a key":                   "GET KEY", "write a key that is free or one's own": "SET KEY 1 NX",
		"write another client's key":            "SET KEY 2",
		"delete or expire another client's key": "DEL KEY", "any other command": "PING", "run a script": "SCRIPT EXISTS x",
		"HELLO": "HELLO", "AUTH": "AUTH x", "QUIT": "QUIT", "RESET": "RESET",
	}
}

// redis sends a Redis command and returns the reason if it is denied.
func (s *policyServer) redis(t *testing.T, n *access.Need, token, name string) string {
	if strings.Contains(n.Action, "another") {
		s.rival.redis(t, &access.Need{Action: "write a key that is free or one's own"}, "all", name)
	}
	words := strings.Split(redisWords()[n.Action], " ")
	for i := range words {
		if words[i] == "KEY" {
			words[i] = name
		}
	}
	got := s.redisCommand(t, token, words...)
	if strings.HasPrefix(got, "-NOPERM") || strings.HasPrefix(got, "-NOAUTH Auth") {
		return got
	}
	return ""
}

// redisCommand sends a command on a new connection, and returns the first line of the reply.
func (s *policyServer) redisCommand(t *testing.T, token string, command ...string) string {
	nc, err := s.dial(t.Context())
	require.NoError(t, err)
	defer nc.Close()
	answers := bufio.NewReader(nc)
	ask := func(words ...string) string {
		text := fmt.Sprintf("*%d\r\n", len(words))
		for _, word := range words {
			text += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
		}
		if _, err := io.WriteString(nc, text); err != nil {
			t.Fatal(err)
		}
		response, err := answers.ReadString('\n')
		if err != nil {
			t.Fatalf("%q: got %v; want no error", words, err)
		}
		return response
	}
	if token != "" && s.authorizer.HasPolicy() {
		if got := ask("AUTH", "any", token); got != "+OK\r\n" {
			t.Errorf("AUTH: %s", got)
		}
	}
	return ask(command...)
}

// login sends the auth token as an etcd password.
func (s *policyServer) login(t *testing.T, _ *access.Need, token, _ string) string {
	r, err := pb.NewAuthClient(s.conn).Authenticate(with(t, ""), &pb.AuthenticateRequest{Name: "any", Password: token})
	if err == nil && r.Token != token {
		t.Errorf("auth token %q", r.Token)
	}
	return status.Convert(err).Message()
}
