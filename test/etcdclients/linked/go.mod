module example.com/linked

go 1.26.0

require (
	github.com/lockd-io/lockd v0.0.0
	go.etcd.io/etcd/server/v3 v3.7.1
)

replace github.com/lockd-io/lockd => ../../..
