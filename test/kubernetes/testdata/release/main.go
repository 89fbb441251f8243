// Release is the entry point of the fleet test's images, other than the example's own.
//
//	release plain ADDRESS              the service before it had lockd
//	release crash AFTER PROGRAM ARG... runs a program, and crashes after that time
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

func main() {
	terminated := make(chan os.Signal, 1)
	signal.Notify(terminated, syscall.SIGTERM)
	switch mode, args := os.Args[1], os.Args[2:]; mode {
	case "plain":
		http.HandleFunc("GET /prices", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "9 EUR a month") })
		go func() { log.Fatal(http.ListenAndServe(args[0], nil)) }()
		<-terminated
	case "crash":
		after, err := time.ParseDuration(args[0])
		if err != nil {
			log.Fatal(err)
		}
		// This is process 1, so the kernel kills the program with it.
		time.AfterFunc(after, func() { log.Fatal("the release crashes") })
		run(exec.Command(args[1], args[2:]...), terminated)
	default:
		log.Fatalf("unknown mode %q", mode)
	}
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
