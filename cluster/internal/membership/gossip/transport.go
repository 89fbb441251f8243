package gossip

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// A stream's first byte says what it carries.
const (
	carriesPackets  = 'P'
	carriesExchange = 'X'
)

const (
	// exchangesMax limits concurrent incoming exchanges. A cluster has a few per minute.
	exchangesMax = 32
	// streamTimeout limits a dial, an exchange, and the delivery of a packet.
	streamTimeout = 3 * time.Second
	// placeholderHost is every node's IP address in memberlist, which insists on one. The transport
	// dials a node's name instead, so a DNS name keeps working when its address changes.
	placeholderHost = "127.0.0.1"
)

// A streamTransport runs memberlist over streams between nodes.
type streamTransport struct {
	dial      func(ctx context.Context, address string) (net.Conn, error)
	packets   chan *memberlist.Packet
	exchanges chan net.Conn
	slots     map[byte]chan struct{} // semaphores for incoming streams, by what they carry

	ctx     context.Context // canceled by Shutdown, which closes all streams
	cancel  context.CancelFunc
	senders sync.WaitGroup

	mu     sync.Mutex             // guards queues, and orders Shutdown after the start of a sender
	queues map[string]chan []byte // outgoing packets, by address; each has a sender
}

var _ memberlist.NodeAwareTransport = (*streamTransport)(nil)

func newTransport(dial func(context.Context, string) (net.Conn, error)) *streamTransport {
	t := &streamTransport{
		dial: dial, packets: make(chan *memberlist.Packet), exchanges: make(chan net.Conn),
		queues: make(map[string]chan []byte),
		slots: map[byte]chan struct{}{
			carriesPackets:  make(chan struct{}, nodesMax),
			carriesExchange: make(chan struct{}, exchangesMax),
		},
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

func (*streamTransport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return net.ParseIP(placeholderHost), 1, nil
}

func (t *streamTransport) PacketCh() <-chan *memberlist.Packet { return t.packets }

func (t *streamTransport) StreamCh() <-chan net.Conn { return t.exchanges }

// WriteTo is never called on a NodeAwareTransport, and neither is DialTimeout.
func (*streamTransport) WriteTo([]byte, string) (time.Time, error) {
	return time.Time{}, errors.ErrUnsupported
}

func (*streamTransport) DialTimeout(string, time.Duration) (net.Conn, error) {
	return nil, errors.ErrUnsupported
}

func (t *streamTransport) DialAddressTimeout(to memberlist.Address, _ time.Duration) (net.Conn, error) {
	s, err := t.open(to.Name, carriesExchange)
	if err != nil {
		return nil, err
	}
	return &exchange{Conn: s}, nil
}

func (t *streamTransport) Shutdown() error {
	t.mu.Lock()
	t.cancel()
	t.mu.Unlock()
	t.senders.Wait()
	return nil
}

func (t *streamTransport) open(address string, carries byte) (*stream, error) {
	ctx, cancel := context.WithTimeout(t.ctx, streamTimeout)
	defer cancel()
	c, err := t.dial(ctx, address)
	if err != nil {
		return nil, err
	}
	s := t.newStream(c)
	if _, err := s.Write([]byte{carries}); err != nil {
		s.cancel()
		return nil, err
	}
	return s, nil
}

func (t *streamTransport) serve(c net.Conn) error {
	s := t.newStream(c)
	defer s.cancel()
	var carries [1]byte
	if _, err := io.ReadFull(s, carries[:]); err != nil {
		return err
	}
	slots := t.slots[carries[0]]
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	default:
		return fmt.Errorf("%w: more than %d streams of type %q", errRefused, cap(slots), carries[0])
	}
	if carries[0] == carriesPackets {
		return t.receive(s)
	}
	select {
	case t.exchanges <- &exchange{Conn: s}:
		<-s.closed
	case <-s.closed:
	}
	return nil
}

// A stream is a connection that Shutdown closes too.
type stream struct {
	net.Conn
	cancel context.CancelFunc
	closed <-chan struct{}
}

func (t *streamTransport) newStream(c net.Conn) *stream {
	ctx, cancel := context.WithCancel(t.ctx)
	context.AfterFunc(ctx, func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(streamTimeout))
	return &stream{c, cancel, ctx.Done()}
}

func (s *stream) Close() error {
	s.cancel()
	return nil
}
