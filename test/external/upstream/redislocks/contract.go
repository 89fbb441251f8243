package main

import (
	"fmt"
	"os"
	"strconv"
	"time"
)

// failures counts errors and prints the first five distinct ones.
type failures struct {
	count     int
	different map[string]bool
}

func (f *failures) add(err error) {
	if err == nil {
		return
	}
	f.count++
	if text := fmt.Sprintf("%T: %v", err, err); !f.different[text] && len(f.different) < 5 {
		if f.different == nil {
			f.different = map[string]bool{}
		}
		f.different[text] = true
		fmt.Fprintln(os.Stderr, text)
	}
}

func (l library) count(key, file string, times int) {
	var errors failures
	for done := 0; done < times; {
		release, err := l.lock(key)
		if err != nil {
			errors.add(err)
			continue
		}
		increment(file)
		done++
		errors.add(release())
	}
	fmt.Printf("done=%d errors=%d\n", times, errors.count)
}

func increment(file string) {
	before, _ := strconv.Atoi(string(must(os.ReadFile(file)))) // 0 if a second holder has just emptied it
	time.Sleep(time.Millisecond)                               // so that a second holder would be noticed
	if err := os.WriteFile(file, fmt.Append(nil, before+1), 0o644); err != nil {
		panic(err)
	}
}

func (l library) acquire(key, file string) {
	var acquired, refused int
	var errors failures
	for i := 0; exists(file); i++ {
		release, err := l.tryLock(fmt.Sprint(key, "-", i))
		switch {
		case err == nil:
			acquired++
			errors.add(release())
		case l.isRefusal(err):
			refused++
		default:
			errors.add(err)
		}
		time.Sleep(10 * time.Millisecond)
	}
	fmt.Printf("acquired=%d refused=%d errors=%d\n", acquired, refused, errors.count)
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}
