package session

import "github.com/lockd-io/lockd/lockapi/backend"

// Explain is backend.Explain for the client's backend, if that can diagnose.
func (c *Client) Explain(err error) error {
	if err == nil || c.diagnoser == nil {
		return err
	}
	return backend.Explain(c.diagnoser, err)
}

// Explain is Client.Explain for the grant's client.
func (h Hold) Explain(err error) error { return h.grant.session.client.Explain(err) }
