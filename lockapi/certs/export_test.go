package certs

import "crypto/tls"

const (
	FleetKeySizeMin = fleetKeySizeMin
	AliasesMax      = aliasesMax
)

func (c *Credentials) AcceptClients() *tls.Config { return c.current().acceptClients() }

func (c *Credentials) Present(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
	return c.current().present(request)
}
