package main

import (
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
)

// printRoutes adds two routes of its own to http.DefaultServeMux, and prints all of its patterns.
// A ServeMux has no method that lists them, so the two show that its private index was understood.
func printRoutes() {
	http.Handle("/own/page", http.NotFoundHandler())
	http.Handle("/own/tree/", http.NotFoundHandler())
	index := reflect.ValueOf(http.DefaultServeMux).Elem().FieldByName("index")
	lists := []reflect.Value{index.FieldByName("multis")}
	for _, list := range index.FieldByName("segments").Seq2() {
		lists = append(lists, list)
	}
	patterns := make(map[string]bool)
	for _, list := range lists {
		for _, pattern := range list.Seq2() {
			patterns[pattern.Elem().FieldByName("str").String()] = true
		}
	}
	for _, pattern := range slices.Sorted(maps.Keys(patterns)) {
		fmt.Println(pattern)
	}
}
