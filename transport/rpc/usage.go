package rpc

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/contain/calls"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// A countedCall counts against its client's quotas while it runs, and its replies count until the
// client has read them.
type countedCall struct {
	ctx   context.Context
	codec encoding.CodecV2
	conn  *usage.Conn // nil if the connection is not counted
	end   func()
	open  func()                // leaves the gate for opening streams; nil for a unary call
	run   func() (leave func()) // nil for a call that blocks until an event

	service *service.Service
	rank    usage.Rank
	request any          // that Receive is reading
	size    int          // its bytes
	meter   *usage.Meter // nil for a small request
	excess  error        // why the request was dropped
}

// begin counts a call. It is calls.Server.Begin.
func (s *Server) begin(ctx context.Context, method string, streams bool) (calls.Call, error) {
	who := s.service.Authorizer.CallerOf(ctx)
	rank := s.service.Authorizer.Rank(method)
	end, err := s.service.Begin(who, rank)
	if err != nil {
		return nil, wire.StatusError(err)
	}
	c := &countedCall{codec: s.codec, ctx: who.Context(ctx), conn: who.Usage(), end: end, service: s.service, rank: rank}
	if streams {
		c.open = s.service.Open(who)
	}
	if rank == usage.Urgent && !streams {
		var replied func()
		c.ctx, replied = s.service.Arrived(c.ctx)
		c.run = func() func() {
			s.service.Run(c.ctx, who)
			return func() { replied(); service.Yield(c.ctx) }
		}
	}
	return c, nil
}

// Context implements calls.Call.
func (c *countedCall) Context() context.Context { return c.ctx }

// Receive implements calls.Call.
func (c *countedCall) Receive(request any, decode func(any) error) error {
	c.request = request
	if c.conn != nil {
		c.conn.BeginRequest()
		defer func() { c.conn.EndRequest(c.size) }()
	}
	if err := decode(c); err != nil {
		return err
	}
	if c.excess != nil {
		return wire.StatusError(c.excess)
	}
	return nil
}

// Admit implements wire.Received.
func (c *countedCall) Admit(bytes int) (message any) {
	c.size = bytes
	if bytes <= usage.SmallRequest {
		return c.request
	}
	c.meter.Free() // gRPC also decodes a second request, before it rejects the call for that
	c.meter = c.service.Meter(access.From(c.ctx), c.rank)
	c.excess = c.meter.Reach(bytes)
	if c.excess != nil {
		return nil
	}
	return c.request
}

// Run implements calls.Call. If the client has too many unread replies, the call is rejected before
// it does anything. After that, only a large reply can be rejected; the request may have had an
// effect by then, so the client sees an unknown outcome.
func (c *countedCall) Run(handle func() (any, error)) (any, error) {
	if c.run != nil {
		defer c.run()()
	}
	if c.conn == nil {
		return handle()
	}
	if c.run != nil { // lock waits can be numerous, but their replies are small
		if err := service.TakeUnread(c.conn, service.SmallReply); err != nil {
			return nil, wire.StatusError(err)
		}
		defer c.conn.Add(usage.UnreadBytes, -service.SmallReply)
	}
	reply, err := handle()
	if err != nil {
		return nil, err
	}
	counted, err := c.encode(reply, func(bytes int) error {
		if bytes <= service.SmallReply {
			c.conn.Add(usage.UnreadBytes, bytes)
			return nil
		}
		return service.TakeUnread(c.conn, bytes)
	})
	if excess, is := errors.AsType[*usage.Excess](err); is {
		return nil, status.Errorf(codes.Aborted, "the request was executed, but there is no room for its large reply: %v",
			excess)
	}
	return counted, err
}

// Counted implements calls.Call.
func (c *countedCall) Counted(message any) (any, error) {
	if c.conn == nil {
		return message, nil
	}
	counted, err := c.encode(message, func(bytes int) error { return service.TakeUnread(c.conn, bytes) })
	if excess, is := errors.AsType[*usage.Excess](err); is {
		return nil, wire.StatusError(excess)
	}
	return counted, err
}

// encode encodes a message and counts its size.
func (c *countedCall) encode(message any, take func(bytes int) error) (any, error) {
	data, err := c.codec.Marshal(&wire.Counted{
		Message: message, Take: take, Free: func(bytes int) { c.conn.Add(usage.UnreadBytes, -bytes) },
	})
	if err != nil {
		return nil, err
	}
	return wire.Encoded(data), nil
}

// Opened implements calls.Call.
func (c *countedCall) Opened() {
	if c.open != nil {
		c.open()
	}
}

// End implements calls.Call.
func (c *countedCall) End() {
	c.Opened()
	c.meter.Free()
	c.end()
}
