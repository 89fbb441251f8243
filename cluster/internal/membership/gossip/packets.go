package gossip

import (
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
)

// What memberlist would send over UDP travels on one stream for each peer and direction. Packets
// can still be lost: when the queue is full, or with the stream.
//
// The receiver acknowledges each packet with one byte. Otherwise a sender would keep writing to a
// vanished host until TCP gave up, many minutes after its name had moved to another.

const (
	// queueSize is the most packets that wait for one peer: those of several seconds.
	queueSize = 16
	// idleTimeout is how long a sender keeps an unused stream. It exceeds the time between two
	// probes of one peer in a cluster of fifteen nodes.
	idleTimeout = time.Minute
)

// WriteToAddress queues a packet. It never blocks, because memberlist calls it from the goroutine
// that handles all incoming packets.
func (t *streamTransport) WriteToAddress(b []byte, to memberlist.Address) (time.Time, error) {
	if len(b) > math.MaxUint16 {
		return time.Time{}, fmt.Errorf("a packet of %d bytes is too large", len(b))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.ctx.Err(); err != nil {
		return time.Time{}, err
	}
	queue := t.queues[to.Name]
	if queue == nil && len(t.queues) < nodesMax {
		queue = make(chan []byte, queueSize)
		t.queues[to.Name] = queue
		t.senders.Go(func() { t.send(to.Name, queue) })
	}
	select {
	case queue <- append(binary.LittleEndian.AppendUint16(nil, uint16(len(b))), b...):
	default:
	}
	return time.Now(), nil
}

// recipients returns the addresses to which packets were sent recently.
func (t *streamTransport) recipients() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.queues))
}

// send delivers a queue's packets until the stream fails or is idle. The next packet then starts
// another sender.
func (t *streamTransport) send(address string, queue <-chan []byte) {
	defer func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.queues, address)
	}()
	s, err := t.open(address, carriesPackets)
	if err != nil {
		return
	}
	defer s.cancel()
	for err == nil {
		select {
		case packet := <-queue:
			err = deliver(s, packet)
		case <-time.After(idleTimeout):
			return
		case <-s.closed:
			return
		}
	}
}

func deliver(s *stream, packet []byte) error {
	_ = s.SetDeadline(time.Now().Add(streamTimeout))
	if _, err := s.Write(packet); err != nil {
		return err
	}
	_, err := io.ReadFull(s, make([]byte, 1))
	return err
}

// receive passes a stream's packets to memberlist, until one is invalid or the stream ends.
func (t *streamTransport) receive(s *stream) error {
	for {
		_ = s.SetDeadline(time.Now().Add(idleTimeout + streamTimeout))
		packet, err := readPacket(s)
		if err != nil {
			return err
		}
		select {
		case t.packets <- &memberlist.Packet{Buf: packet, From: s.RemoteAddr(), Timestamp: time.Now()}:
		case <-s.closed:
			return nil
		}
		if _, err := s.Write([]byte{0}); err != nil {
			return err
		}
	}
}

func readPacket(r io.Reader) ([]byte, error) {
	var size uint16
	if err := binary.Read(r, binary.LittleEndian, &size); err != nil {
		return nil, err
	}
	packet := make([]byte, size)
	if _, err := io.ReadFull(r, packet); err != nil {
		return nil, err
	}
	return packet, checkPacket(packet)
}
