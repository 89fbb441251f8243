// Package postgresql runs the fence of docs/guide/go.md against PostgreSQL. Run it with:
//
//	.ci/deps others
//	go test -C test/external/linked/postgresql -tags=external
package postgresql
