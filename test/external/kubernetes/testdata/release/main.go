// Release is the entry point of the fleet test's images, other than the example's own.
//
//	release plain ADDRESS              the service before it had lockd
//	release crash AFTER PROGRAM ARG... runs a program, and crashes after that time
//	release fragile PROGRAM ARG...     runs a program until POST :8081/crash/AFTER, which crashes it;
//	                                   from then on, it is like "crash AFTER" in that pod
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"
)

const poison = "/tmp/crash-after" // outlives the container

func main() {
	terminated := make(chan os.Signal, 1)
	signal.Notify(terminated, syscall.SIGTERM)
	switch mode, args := os.Args[1], os.Args[2:]; mode {
	case "plain":
		http.HandleFunc("GET /prices", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "9 EUR a month") })
		go func() { log.Fatal(http.ListenAndServe(args[0], nil)) }()
		<-terminated
	case "crash":
		crashAfter(args[0])
		run(exec.Command(args[1], args[2:]...), terminated)
	case "fragile":
		if after, err := os.ReadFile(poison); err == nil {
			crashAfter(string(after))
		}
		http.HandleFunc("POST /crash/{after}", func(_ http.ResponseWriter, r *http.Request) {
			if err := os.WriteFile(poison, []byte(r.PathValue("after")), 0o600); err != nil {
				log.Fatal(err)
			}
			crashAfter("1s") // first respond
		})
		go func() { log.Fatal(http.ListenAndServe(":8081", nil)) }()
		run(exec.Command(args[0], args[1:]...), terminated)
	default:
		log.Fatalf("unknown mode %q", mode)
	}
}

func crashAfter(duration string) {
	after, err := time.ParseDuration(duration)
	if err != nil {
		log.Fatal(err)
	}
	// This is process 1, so the kernel kills the program with it.
	time.AfterFunc(after, func() { log.Fatal("the release crashes") })
}

func run(program *exec.Cmd, terminated <-chan os.Signal) {
	program.Stderr = os.Stderr
	if err := program.Start(); err != nil {
		log.Fatal(err)
	}
	go func() { _ = program.Process.Signal(<-terminated) }() // fails if it has exited
	if err := program.Wait(); err != nil {
		log.Fatal(err)
	}
}
