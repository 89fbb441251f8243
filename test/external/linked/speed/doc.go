// Package speed holds the benchmarks that compare lockd with third-party lock libraries.
//
//	go run -C test/external/linked/speed ./local
//	go run -C test/external/linked/speed ./redis -lockd=$PWD/bin/lockd
package speed
