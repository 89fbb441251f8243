// This program stands in for lockd on a platform that the test cannot run.
package main

func main() {}
