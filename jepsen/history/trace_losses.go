package history

// A StateLoss is a fault after which no node has the service's latest state.
type StateLoss struct {
	// Copied is when the disks were copied from which the nodes restart, or 0 if they are empty.
	Copied int64 `json:"copied,omitempty"`
	// At is a time at which all nodes were down.
	At int64 `json:"at"`
}

// An ID is an identifier that the service issued to a client.
type ID struct {
	Kind  string `json:"kind"` // such as "session"
	Value string `json:"value"`
	By    string `json:"by"` // see Attempt.By
	At    int64  `json:"at"`
}

// A Use is a request on behalf of a hold, which might have ended long ago.
type Use struct {
	By    string `json:"by"`
	Name  string `json:"name"`
	Token uint64 `json:"token,omitempty"`
	// The service made the hold's grant between Requested and From.
	Requested int64 `json:"asked"`
	From      int64 `json:"from"`
	Sent      int64 `json:"sent"`
	Accepted  bool  `json:"accepted,omitempty"`
}

// Use returns a request on behalf of the attempt's hold that has not been sent yet.
func (t *Attempt) Use() Use {
	return Use{By: t.By, Name: t.Name, Token: t.Token, Requested: t.Requested, From: t.From}
}

// Follows reports whether the request was sent after l had erased its hold.
func (u Use) Follows(l StateLoss) bool {
	return l.Copied < u.Requested && u.From < l.At && l.At < u.Sent
}
