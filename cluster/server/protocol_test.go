package server

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/serving/agent"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// A toy protocol has one request, "TOY NAME", which takes a lock for a minute.
type toy struct {
	service *service.Service
	conns   sync.WaitGroup
}

var toyProtocol = transport.Protocol{Name: "toy", Prefixes: []string{"TOY "}, Refusal: "not served\n"}

func (p *toy) Start(port *transport.Port, h *host.Host) (host.Extension, error) {
	p.service = h.Service
	return host.Extension{Server: p, Listener: port.Listener(toyProtocol)}, nil
}

func (p *toy) Serve(l net.Listener) error {
	for {
		nc, err := l.Accept()
		if err != nil {
			return nil
		}
		p.conns.Go(func() {
			defer nc.Close()
			line, _ := bufio.NewReader(nc).ReadString('\n')
			name := strings.TrimSpace(strings.TrimPrefix(line, "TOY "))
			r, err := p.service.Agent.Acquire(context.Background(), agent.Request{
				Specs: []api.LockSpec{backend.Exclusive(name)}, MaxHold: time.Minute,
			})
			fmt.Fprintln(nc, r.Status, err)
		})
	}
}

func (p *toy) Shutdown(context.Context) error { p.conns.Wait(); return nil }

// A client of a protocol that the node lacks gets the reason, in an error that it does not retry.
func TestMissingProtocolIsExplained(t *testing.T) {
	t.Parallel()
	s := start(t, Config{})

	nc, err := net.Dial("tcp", s.address())
	require.NoError(t, err)
	defer nc.Close()
	fmt.Fprint(nc, "PING\r\n")
	reply, err := bufio.NewReader(nc).ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "-LOCKD "+host.NoRedis+"\r\n", reply)

	conn, err := grpc.NewClient("passthrough:///"+s.address(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer conn.Close()
	_, err = pb.NewLeaseClient(conn).LeaseGrant(t.Context(), &pb.LeaseGrantRequest{TTL: 60})
	require.Equal(t, codes.Unimplemented, status.Code(err))
	require.ErrorContains(t, err, host.NoEtcd)

	response, err := http.Post("http://"+s.address()+"/v3/lease/grant", "application/json", strings.NewReader("{}"))
	require.NoError(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.Contains(t, string(body), host.NoEtcd)
}

// Serving a new protocol on a node's port takes only a package and one line.
func TestAnotherProtocol(t *testing.T) {
	t.Parallel()
	s := start(t, Config{Protocols: []Protocol{new(toy)}})
	for _, want := range []string{"ok", "busy"} {
		nc, err := net.Dial("tcp", s.address())
		require.NoError(t, err)
		fmt.Fprint(nc, "TOY x\n")
		got, err := bufio.NewReader(nc).ReadString('\n')
		nc.Close()
		if got != want+" <nil>\n" {
			t.Errorf("answered %q, %v; want %s", got, err, want)
		}
	}
}
