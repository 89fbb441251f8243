// Package postgresql runs the fence of docs/guide/go.md against PostgreSQL. Run it with:
//
//	.ci/deps others
//	go test -C test/integration/postgresql -tags=external
package postgresql
