package wire

import (
	"encoding/binary"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/wire/lockdv1"
)

// Outcomes are encoded and decoded by hand, like commands. The bytes are those of message Outcome
// in lockd.proto.

const (
	tagHello    = 1<<3 | byte(protowire.BytesType) // ServerFrame.hello
	tagOutcomes = 2<<3 | byte(protowire.BytesType) // ServerFrame.outcomes
)

// An Outcome is an answer to a command, or an event of a session. If Refusal is set, the node has
// refused the command and the machine has not answered it. Then only Key is valid, Overload if
// Refusal is REFUSAL_OVERLOADED, and Reason if it is REFUSAL_FORBIDDEN.
type Outcome struct {
	fsm.Outcome
	Refusal  lockdv1.Refusal
	Overload *backend.OverloadError
	Reason   string
}

// appendOutcome appends o to dst as one element of ServerFrame.outcomes. Pos and Result.Term are
// not sent, because clients do not need them.
func appendOutcome(dst []byte, o *Outcome) []byte {
	dst, start := beginField(dst, tagOutcomes)
	dst = appendNumber(dst, 1, uint64(o.Kind))
	dst = appendNumber(dst, 2, uint64(o.Key.Class))
	if o.Key.Class == fsm.ClassNonce {
		dst = appendNonce(dst, 6, fsm.Nonce{Hi: uint64(o.Key.Session), Lo: uint64(o.Key.Seq)})
	} else {
		dst = appendNumber(dst, 3, uint64(o.Key.Session))
		dst = appendNumber(dst, 4, uint64(o.Key.Incarnation))
		dst = appendNumber(dst, 5, uint64(o.Key.Seq))
	}
	dst = appendNumber(dst, 7, uint64(o.Event))
	dst = appendNumber(dst, 8, uint64(o.Refusal))
	r := &o.Result
	dst = appendNumber(dst, 9, uint64(r.Status))
	dst = appendNumber(dst, 10, uint64(r.At))
	dst = appendNumber(dst, 11, uint64(r.Index))
	dst = appendNumber(dst, 12, uint64(r.Order))
	dst = appendNumber(dst, 13, uint64(r.Session))
	dst = appendNumber(dst, 14, uint64(r.Grant))
	dst = appendNumber(dst, 15, uint64(r.Token))
	dst = appendNumber(dst, 16, uint64(r.Until))
	dst = appendNumber(dst, 17, uint64(r.Count))
	dst = appendNumber(dst, 18, uint64(r.Position))
	dst = appendNumber(dst, 19, uint64(r.Limit))
	dst = appendNumber(dst, 20, r.Value)
	dst = appendText(dst, 21, string(r.Rest)) // already encoded like a packed list of numbers
	dst = appendNumber(dst, 22, uint64(r.Incarnation))
	if o.Overload != nil {
		dst = appendOverload(dst, o.Overload)
	}
	dst = appendNumber(dst, 24, uint64(r.Since))
	switch r.Status {
	case fsm.StatusLimit: // whose quota it is
		dst = appendText(dst, 25, r.Body)
	case fsm.StatusDeadlock:
		dst = appendCircle(dst, r.Body)
	default:
		dst = appendText(dst, 25, o.Reason)
	}
	return endField(dst, start)
}

func appendOverload(dst []byte, overload *backend.OverloadError) []byte {
	dst = protowire.AppendTag(dst, 23, protowire.BytesType)
	m := overloadMessage(overload)
	body, _ := proto.Marshal(m) // error ignored as in appendHello
	return protowire.AppendBytes(dst, body)
}

func appendHello(dst []byte, h *lockdv1.Hello) []byte {
	dst, start := beginField(dst, tagHello)
	// Marshal fails only for text that is not UTF-8, and then still encodes everything.
	dst, _ = proto.MarshalOptions{}.MarshalAppend(dst, h)
	return endField(dst, start)
}

// Frame is a ServerFrame that a client has received with RecvMsg. It is valid until the next one is
// received into it.
type Frame struct {
	Hello    *lockdv1.Hello // nil if the node's state has not changed
	Outcomes []Outcome
}

func (f *Frame) decode(data []byte) error {
	f.Hello, f.Outcomes = nil, f.Outcomes[:0]
	r := reader[[]byte]{b: data}
	for {
		num, kind, ok := r.next()
		if !ok {
			break
		}
		switch {
		case num == 1 && kind == protowire.BytesType:
			f.Hello = &lockdv1.Hello{}
			if err := proto.Unmarshal(r.bytes(), f.Hello); err != nil {
				return err
			}
		case num == 2 && kind == protowire.BytesType:
			f.Outcomes = append(f.Outcomes, Outcome{})
			in := reader[[]byte]{b: r.bytes()}
			if decodeOutcome(&in, &f.Outcomes[len(f.Outcomes)-1]); in.failed {
				return errMalformed
			}
		default:
			r.skip(kind)
		}
	}
	if r.failed {
		return errMalformed
	}
	return nil
}

func decodeOutcome(r *reader[[]byte], o *Outcome) {
	o.Pos = -1
	var links []fsm.Link
	for {
		num, kind, ok := r.next()
		switch {
		case !ok:
			if links != nil {
				o.Result.Body = fsm.EncodeLinks(links)
			}
			if o.Result.Status == fsm.StatusLimit {
				o.Result.Body, o.Reason = o.Reason, ""
			}
			return
		case num == 6 && kind == protowire.BytesType:
			n := decodeNonce(r)
			o.Key.Session, o.Key.Seq = fsm.SessionID(n.Hi), fsm.Seq(n.Lo)
		case num == 21 && kind == protowire.BytesType:
			o.Result.Rest = decodeTokens(r)
		case num == 23 && kind == protowire.BytesType:
			var m lockdv1.Overload
			if proto.Unmarshal(r.bytes(), &m) != nil {
				r.fail()
			}
			o.Overload = overloadOf(&m)
		case num == 25 && kind == protowire.BytesType:
			o.Reason = string(r.bytes())
		case num == 26 && kind == protowire.BytesType:
			links = append(links, decodeLink(r))
		case kind != protowire.VarintType:
			r.skip(kind)
		case num > 8:
			decodeResult(r, &o.Result, num)
		default:
			decodeOutcomeNumber(r, o, num)
		}
	}
}

// decodeTokens decodes a packed list of numbers. fsm.Tokens has the same encoding, but must have
// the shortest form.
func decodeTokens(from *reader[[]byte]) fsm.Tokens {
	r := reader[[]byte]{b: from.bytes()}
	var list []byte
	for n := 0; len(r.b) > 0; n++ {
		list = binary.AppendUvarint(list, r.uvarint())
		if r.failed || n >= fsm.SpecsMax-1 {
			from.fail()
			return ""
		}
	}
	return fsm.Tokens(list)
}

func decodeOutcomeNumber(r *reader[[]byte], o *Outcome, num protowire.Number) {
	switch num {
	case 1:
		o.Kind = fsm.OutcomeKind(r.enum())
	case 2:
		o.Key.Class = fsm.Class(r.enum())
	case 3:
		o.Key.Session = fsm.SessionID(r.uvarint())
	case 4:
		o.Key.Incarnation = fsm.Incarnation(r.uint32())
	case 5:
		o.Key.Seq = fsm.Seq(r.uvarint())
	case 7:
		o.Event = fsm.EventID(r.uvarint())
	case 8:
		o.Refusal = lockdv1.Refusal(r.enum())
	default:
		r.uvarint()
	}
}

func decodeResult(r *reader[[]byte], v *fsm.Result, num protowire.Number) {
	switch num {
	case 9:
		v.Status = fsm.Status(r.enum())
	case 10:
		v.At = fsm.Instant(r.uvarint())
	case 11:
		v.Index = fsm.Index(r.uvarint())
	case 12:
		v.Order = r.uint32()
	case 13:
		v.Session = fsm.SessionID(r.uvarint())
	case 14:
		v.Grant = fsm.GrantID(r.uvarint())
	case 15:
		v.Token = fsm.Token(r.uvarint())
	case 16:
		v.Until = fsm.Instant(r.uvarint())
	case 17:
		v.Count = r.uint32()
	case 18:
		v.Position = r.uint32()
	case 19:
		v.Limit = fsm.LimitID(r.enum())
	case 20:
		v.Value = r.uvarint()
	case 22:
		v.Incarnation = fsm.Incarnation(r.uint32())
	case 24:
		v.Since = fsm.Instant(r.uvarint())
	default:
		r.uvarint()
	}
}
