package conformance

import (
	"encoding/json"
	"slices"
)

// window is how far a request's id may be ahead of its mark.
const window = 1024

// A message is one line of the protocol, with the fields that the suite reads.
type message struct {
	conn      *conn
	isRequest bool
	line      []byte // without the newline

	Op      string `json:"op"`
	ID      int64  `json:"id"`
	Mark    int64  `json:"mark"`
	Seen    int64  `json:"seen"`
	Secret  string `json:"secret"`
	Cluster string `json:"cluster"`
	Salt    uint32 `json:"salt"`
	Event   string `json:"event"`
	Status  string `json:"status"`
	Grant   string `json:"grant"`
	Frees   bool   `json:"frees"`
}

// isResponse reports whether m is a response, as opposed to a request or an event.
func (m *message) isResponse() bool { return !m.isRequest && m.Event == "" }

// isGrant reports whether m is the response to a successful acquire.
func (m *message) isGrant() bool { return m.isResponse() && m.Status == "ok" && m.Grant != "" }

func (m *message) forward() {
	m.note("")
	m.conn.send(frame{opcode: opText, masked: m.isRequest, payload: append(slices.Clip(m.line), '\n')})
}

func (m *message) note(remark string) {
	direction := "<"
	if m.isRequest {
		direction = ">"
	}
	m.conn.net.t.note(m.conn.net.name, "%s %s%s", direction, remark, m.line)
}

// fields returns all fields of the line, or none if it is not an object.
func (m *message) fields() map[string]json.RawMessage {
	var fields map[string]json.RawMessage
	if json.Unmarshal(m.line, &fields) != nil || fields == nil {
		return map[string]json.RawMessage{}
	}
	return fields
}

// set sets a field of the line to a JSON value.
func (m *message) set(field, value string) {
	fields := m.fields()
	fields[field] = json.RawMessage(value)
	m.line, _ = json.Marshal(fields) // every value is valid JSON
}

// A requestKey identifies a request across connections.
type requestKey struct {
	secret string
	id     int64
}

// observe parses a message, checks the rules that apply in every case, and returns the filter.
func (n *network) observe(m *message) filter {
	err := json.Unmarshal(m.line, m)
	n.mu.Lock()
	defer n.mu.Unlock()
	if m.Event == "opened" {
		m.conn.opened, n.opened = true, m.line
	}
	if m.isRequest {
		if rule := n.brokenRule(m, err); rule != "" {
			m.note("")
			m.conn.violate(rule, "%.300s", m.line)
		}
	}
	return n.filter
}

// brokenRule returns the rule that a request breaks, or "". The caller holds n.mu.
func (n *network) brokenRule(m *message, parseErr error) string {
	switch {
	case parseErr != nil:
		return "Requests: each line is a JSON object, in which ids are numbers and grants are strings"
	case m.conn.secret == "":
		m.conn.secret = m.Secret
		if m.Op != "open" || len(m.Secret) != 64 {
			return "Connect: the first line is open, with a secret of 32 bytes in hexadecimal"
		}
		return ""
	case m.Mark < 1 || m.Mark > m.ID || m.ID >= m.Mark+window && m.Op != "renew":
		return "Requests: mark is the lowest id without a response, and id is less than mark + 1024"
	}
	fields := m.fields()
	delete(fields, "mark")
	delete(fields, "seen")
	body, _ := json.Marshal(fields)
	key := requestKey{m.conn.secret, m.ID}
	if first, known := n.requests[key]; known && first != string(body) {
		return "Reconnect: a request is sent again unchanged, and its id is never used for another"
	}
	n.requests[key] = string(body)
	return ""
}
