package frame

import (
	"time"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

func (*Ready) kind() byte    { return 1 }
func (*Script) kind() byte   { return 2 }
func (*Request) kind() byte  { return 3 }
func (*Response) kind() byte { return 4 }
func (*Result) kind() byte   { return 5 }

func (m *Ready) fields(c *coder) { c.string(&m.Warning) }

func (m *Script) fields(c *coder) {
	c.string(&m.Sum)
	c.string(&m.Text)
	c.bool(&m.CompileOnly)
	c.string(&m.Prefix)
	c.strings(&m.Keys)
	c.strings(&m.Arguments)
	each(c, &m.Known, listMax, (*Known).fields)
	c.strings(&m.Others)
	c.bool(&m.Interactive)
}

func (k *Known) fields(c *coder) {
	c.bool(&k.Held)
	c.string(&k.Value)
	c.bool(&k.Foreign)
	c.duration(&k.Left)
	c.string(&k.Refusal)
}

func (m *Request) fields(c *coder) {
	c.string(&m.Name)
	c.invalid = c.invalid || c.decodes && len(m.Name) > NameMax
	c.bool(&m.List)
}

func (m *Response) fields(c *coder) {
	m.Known.fields(c)
	c.strings(&m.Names)
	c.bool(&m.Abort)
}

func (m *Result) fields(c *coder) {
	m.Size = len(c.in)
	outcome := uint64(m.Outcome)
	c.number(&outcome)
	m.Outcome = Outcome(outcome)
	c.invalid = c.invalid || outcome >= uint64(outcomes)
	c.string(&m.Text)
	c.reply(&m.Reply, 0)
	c.bool(&m.DidRead)
	c.bool(&m.ReadClock)
	each(c, &m.Changes, listMax, (*Change).fields)
	each(c, &m.Messages, listMax, func(m *data.Message, c *coder) { c.string(&m.Channel); c.string(&m.Text) })
	c.duration(&m.Took)
}

func (m *Change) fields(c *coder) {
	at, effect := uint64(m.At), uint64(m.Effect)
	c.number(&at)
	c.number(&effect)
	c.invalid = c.invalid || at > SizeMax || effect > uint64(data.Ends)
	m.At, m.Effect = int(at), data.Effect(effect)
	c.string(&m.Value)
	c.duration(&m.TTL)
	c.bool(&m.NewExpiry)
	c.bool(&m.Timed)
	c.bool(&m.Transient)
}

func (c *coder) duration(d *time.Duration) {
	n := uint64(*d)
	c.number(&n)
	*d = time.Duration(n)
}
