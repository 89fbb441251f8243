// Package speed holds the benchmarks that compare lockd with third-party lock libraries.
//
//	go run -C test/integration/speed ./local
//	go run -C test/integration/speed ./redis -lockd=$PWD/bin/lockd
package speed
