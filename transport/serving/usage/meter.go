package usage

// SmallRequest is the size up to which an HTTP request or a gRPC call counts only by number. Its
// goroutine takes more memory than that. Renewals and releases are smaller, so large requests
// cannot crowd them out.
const SmallRequest = 4 << 10

// A Meter charges the bytes of one large request, from when they arrive until its response. It is
// not safe for concurrent use.
type Meter struct {
	account *Account
	rank    Rank
	charged int
}

// Meter returns a meter for one of the identity's requests.
func (a *Account) Meter(by Rank) *Meter { return &Meter{account: a, rank: by} }

// Reach records that the request has this many bytes so far. After an error (an *Excess), nothing
// more is charged, and the request must be rejected.
func (m *Meter) Reach(size int) error {
	if size <= m.charged {
		return nil
	}
	if err := m.account.Take(RequestBytes, size-m.charged, m.rank); err != nil {
		return err
	}
	m.charged = size
	return nil
}

// Free releases what the meter has charged. A small request has a nil meter, which does nothing.
func (m *Meter) Free() {
	if m != nil {
		m.account.Free(RequestBytes, m.charged)
		m.charged = 0
	}
}
