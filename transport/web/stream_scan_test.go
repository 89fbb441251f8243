package web

import (
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// plainLines are what clients send most, with every field that scan knows.
var plainLines = []string{
	`{"op":"acquire","id":9,"mark":8,"seen":0,"locks":[{"name":"nightly"}],"wait_ms":-1,"salt":4294967295}`,
	`{"op":"release","id":10,"mark":9,"seen":7,"grant":"9223372036854775807"}`,
	`{"op": "renew", "id": 11, "mark": 11, "seen": 0}`,
	`{"locks":[{"name":"é","mode":"shared"},{"name":"b","permits":1,"limit":2}],"wait_ms":3,` +
		`"max_hold_ms":5,"min_hold_ms":4,"who":"anna","why":"a, b: {c}"}`,
}

func TestPlainLinesAreScanned(t *testing.T) {
	for _, line := range plainLines {
		require.True(t, new(streamRequest).scan([]byte(line+"\n")), line)
	}
}

func FuzzScanAgreesWithJSON(f *testing.F) {
	for _, line := range plainLines {
		f.Add(line + "\n")
	}
	for _, line := range strings.Fields(`{} {"id":} {"id":01} {"id":-1} {"id":1.0} {"id":1e1} {"id":1,} {"id":1}}
		{"id":1 {"id"1} {"ID":1} {"id":1,"id":2} {"id":18446744073709551617} {"salt":4294967296} {"wait_ms":-0}
		{"wait_ms":9223372036854775808} {"grant":1} {"grant":"1} {"grant":"01"} {"op":"\u0061"} {"op":"a} {"op":null}
		{"locks":[]} {"locks":[{}]} {"locks":[{"name":"a"},]} {"locks":[{"name":"a"}}} {"locks":[{"x":}]}
		{"locks":[{"name":"a"}],"locks":[{"mode":"b"}]} {"locks":[{"limit":4294967296}]}`) {
		f.Add(line + "\n")
	}
	f.Add("{\"op\":\"\xff\"}\n")
	f.Add("{\"op\":\"\x1f\"}\n")
	f.Fuzz(func(t *testing.T, line string) {
		var got, want streamRequest
		gotErr, wantErr := decodeRequest([]byte(line), &got), decodeLine([]byte(line), &want)
		if !reflect.DeepEqual(got, want) || !reflect.DeepEqual(gotErr, wantErr) {
			t.Errorf("%q: %+v, %v; encoding/json has %+v, %v", line, got, gotErr, want, wantErr)
		}
	})
}

func BenchmarkDecodeRequest(b *testing.B) {
	line := []byte(plainLines[0] + "\n")
	for name, decode := range map[string]func([]byte, *streamRequest) error{
		"scan": decodeRequest,
		"json": func(line []byte, q *streamRequest) error { return decodeLine(line, q) },
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if err := decode(line, new(streamRequest)); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
