// Package certs manages the certificates with which nodes and clients authenticate each other. It
// loads and reloads them, builds the TLS configurations for all sides, and diagnoses certificate
// problems. `lockd cert` issues certificates for deployments without a CA.
//
// A node's certificate carries the URI lockd:node:ID or the DNS name ID.node.lockd.invalid, which
// is required to take part in Raft. Nodes verify each other's chain, role and ID but not the host
// name, because a node can move. Clients verify the host name as usual.
//
// A [Fleet] needs no files: it derives the CA from a shared key, and each process issues its own
// certificate. Its nodes also certify themselves under whichever name a client dials.
//
// A client's name is its certificate's subject common name.
package certs
