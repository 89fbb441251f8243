package main

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
)

// object is a JSON object, or a part of one.
type object = map[string]any

// post returns an HTTP/1.1 request. It often reuses an Idempotency-Key.
func (c *client) post(method, path string, body any) []byte {
	text, _ := json.Marshal(body) // cannot fail for strings, numbers and maps
	if body == nil {
		text = nil
	}
	head := fmt.Sprintf("%s %s HTTP/1.1\r\nHost: %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n",
		method, path, c.endpoint, len(text))
	if c.authToken != "" {
		bearer := "Bearer "
		if len(path) > 3 && path[:4] == "/v3/" { // etcd's gateway
			bearer = ""
		}
		head += "Authorization: " + bearer + c.authToken + "\r\n"
	}
	if c.IntN(3) == 0 {
		head += "Idempotency-Key: " + strconv.Itoa(c.IntN(1000)) + "\r\n"
	}
	return append([]byte(head+"\r\n"), text...)
}

// httpRequest returns a request for lockd's native HTTP API.
func (c *client) httpRequest() []byte {
	lock := "/v1/locks/" + url.PathEscape(c.key())
	grant := strconv.Itoa(c.IntN(100_000))
	switch c.IntN(16) {
	case 0, 1, 2, 3:
		return c.post("POST", lock+"/acquire", object{
			"max_hold_ms": pick(c, 1, 1000, 60_000, 31_536_000_000), "wait_ms": pick(c, 0, 0, 100, 600_000),
		})
	case 4:
		return c.post("POST", lock+"/acquire", object{
			"max_hold_ms": 1000, "mode": "permits", "permits": 1, "limit": 1 + c.IntN(20), "wait_ms": 1000,
		})
	case 5:
		return c.post("POST", lock+"/acquire", object{"max_hold_ms": 1000, "mode": "shared", "min_hold_ms": pick(c, 0, 1000)})
	case 6:
		return c.post("POST", lock+"/acquire", object{"converts": grant, "wait_ms": 1000})
	case 7:
		return c.post("POST", lock+"/release", object{"grant": grant})
	case 8:
		return c.post("POST", lock+"/extend", object{"grant": grant, "max_hold_ms": 1000})
	case 9:
		return c.post("POST", lock+"/store", object{"grant": grant, "value": "v"})
	case 10, 11:
		return c.post("POST", "/v1/sessions", object{"ttl_ms": pick(c, 500, 10_000, 86_400_000), "label": "hostile"})
	case 12:
		return c.post("GET", "/v1/locks?limit=1000&prefix="+url.QueryEscape(c.prefix), nil)
	case 13:
		return c.post("GET", "/v1/events?prefix="+url.QueryEscape(c.prefix), nil)
	case 14:
		return c.post("GET", pick(c, "/v1/overview", "/v1/findings", "/v1/status", "/metrics",
			"/v1/jobs?limit=1000", lock), nil)
	default:
		return c.post(pick(c, "LOCK", "UNLOCK"), "/v1/terraform/"+url.PathEscape(c.key()), object{"ID": grant, "Info": "x"})
	}
}

// etcdRequest returns a request to etcd's JSON gateway.
func (c *client) etcdRequest() []byte {
	switch c.IntN(12) {
	case 0, 1, 2, 3:
		return c.post("POST", "/v3/kv/txn", object{
			"compare": []any{c.compare()}, "success": c.operations(), "failure": c.operations(),
		})
	case 4:
		return c.post("POST", "/v3/kv/range", c.etcdRange())
	case 5, 6:
		return c.post("POST", "/v3/kv/put", c.put())
	case 7:
		return c.post("POST", "/v3/kv/deleterange", object{"key": encoded(c.prefix), "range_end": encoded(c.prefix + "~")})
	case 8:
		return c.post("POST", "/v3/lease/grant", object{
			"TTL": pick(c, "1", "60", "1000000"), "ID": strconv.Itoa(c.IntN(1000)),
		})
	case 9:
		return c.post("POST", "/v3/lease/revoke", object{"ID": strconv.Itoa(c.IntN(1000))})
	case 10:
		return c.post("POST", "/v3/watch", object{"create_request": object{
			"key": encoded(c.prefix), "range_end": encoded(c.prefix + "~"), "start_revision": "1",
		}})
	default:
		return c.post("POST", "/v3/lock/lock", object{"name": encoded(c.key()), "lease": strconv.Itoa(c.IntN(1000))})
	}
}

func (c *client) put() object {
	o := object{"key": encoded(c.key()), "value": encoded(c.value())}
	if c.IntN(4) == 0 {
		o["lease"] = strconv.Itoa(c.IntN(1000))
	}
	return o
}

func (c *client) etcdRange() object {
	return object{
		"key": encoded(c.prefix), "range_end": encoded(c.prefix + "~"), "count_only": c.IntN(2) == 0,
		"sort_order": pick(c, "NONE", "ASCEND", "DESCEND"), "sort_target": pick(c, "KEY", "MOD", "CREATE", "VALUE"),
	}
}

func (c *client) compare() object {
	return object{
		"key": encoded(c.key()), "target": "CREATE", "result": pick(c, "EQUAL", "GREATER", "NOT_EQUAL"),
		"create_revision": "0",
	}
}

// operations returns up to 128 operations, the limit for a transaction.
func (c *client) operations() []any {
	all := []any{}
	reads := c.IntN(2) == 0
	for range c.count(128) {
		if reads {
			all = append(all, object{"request_range": c.etcdRange()})
		} else {
			all = append(all, object{"request_put": object{"key": encoded(c.key()), "value": encoded("v")}})
		}
	}
	return all
}
