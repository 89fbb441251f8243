package workload

import (
	"encoding/gob"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"
)

// RemoteWork is the time between read and write for applications in separate processes. It is long
// so that many pauses hit it.
const RemoteWork = 6 * time.Millisecond

// Listen listens on a resource's address: HOST:PORT, or a Unix socket path, which must contain a
// slash and works across network namespaces.
func Listen(address string) (net.Listener, error) {
	return net.Listen(network(address), address)
}

func network(address string) string {
	if strings.Contains(address, "/") {
		return "unix"
	}
	return "tcp"
}

// A request is a request to a remote resource. If both fields are nil, it asks for the tally.
// net/rpc is avoided because it looks methods up by name, which stops the linker from removing
// unused ones.
type request struct {
	Read  *ReadRequest
	Write *WriteRequest
}

type reply struct {
	Seen  ReadResult
	Tally Tally
	Error string
}

// Serve serves the resource to other processes until l is closed, and returns when all of them have
// disconnected.
func (r *Resource) Serve(l net.Listener) error {
	var connected sync.WaitGroup
	defer connected.Wait()
	for {
		conn, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			return err
		}
		connected.Go(func() {
			defer conn.Close()
			from, to := gob.NewDecoder(conn), gob.NewEncoder(conn)
			for {
				var q request
				if from.Decode(&q) != nil || to.Encode(respond(r, q)) != nil {
					return
				}
			}
		})
	}
}

func respond(r *Resource, q request) (a reply) {
	var err error
	switch {
	case q.Read != nil:
		a.Seen, err = r.Read(*q.Read)
	case q.Write != nil:
		err = r.Write(*q.Write)
	default:
		a.Tally, err = r.Tally()
	}
	if err != nil {
		a.Error = err.Error()
	}
	return a
}

// A RemoteResource is a resource in another process. It is safe for concurrent use.
type RemoteResource struct {
	conn net.Conn

	mu   sync.Mutex // serializes requests
	to   *gob.Encoder
	from *gob.Decoder
}

// DialResource connects to the resource at address.
func DialResource(address string) (*RemoteResource, error) {
	conn, err := net.Dial(network(address), address)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to the resource: %w", err)
	}
	return &RemoteResource{conn: conn, to: gob.NewEncoder(conn), from: gob.NewDecoder(conn)}, nil
}

func (s *RemoteResource) ask(q request) (a reply, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.to.Encode(q); err != nil {
		return a, err
	}
	if err := s.from.Decode(&a); err != nil {
		return a, err
	}
	if a.Error != "" {
		return a, errors.New(a.Error)
	}
	return a, nil
}

// Read is Resource.Read. After an error, the resource might have seen the token.
func (s *RemoteResource) Read(by ReadRequest) (ReadResult, error) {
	a, err := s.ask(request{Read: &by})
	return a.Seen, err
}

// Write is Resource.Write. After an error, the write might have been applied.
func (s *RemoteResource) Write(w WriteRequest) error {
	_, err := s.ask(request{Write: &w})
	return err
}

// Tally is Resource.Tally.
func (s *RemoteResource) Tally() (Tally, error) {
	a, err := s.ask(request{})
	return a.Tally, err
}

// Close disconnects.
func (s *RemoteResource) Close() error { return s.conn.Close() }
