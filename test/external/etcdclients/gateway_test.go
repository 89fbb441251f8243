//go:build external

package etcdclients

import (
	"fmt"
	"strings"
)

func gatewayTrials() []trial {
	return []trial{
		{"gateway: prefixes", gatewayPrefixes, inOrder},
		{"gateway: paths of leases beneath kv", gatewayPaths, inOrder},
		{"gateway: statuses of errors", gatewayErrors, inOrder},
		{"gateway: GET, PUT, and an unknown path", gatewayMethods, inOrder},
		{"gateway: numbers as text and as numbers", gatewayNumbers, inOrder},
		{"gateway: zero values are left out", gatewayZeros, inOrder},
		{"gateway: field names in both spellings, and wrong ones", gatewayFields, inOrder},
		{"gateway: enums by name and by number", gatewayEnums, inOrder},
		{"gateway: bytes that are not base64", gatewayBase64, inOrder},
		{"gateway: empty body, no JSON, and no content type", gatewayBodies, inOrder},
		{"gateway: watch", gatewayWatch, inOrder},
		{"gateway: a watch that is refused", gatewayWatchRefused, inOrder},
		{"gateway: keep-alive of a lease, and of one that is gone", gatewayKeepAlive, inOrder},
		{"gateway: lock by value as Python's etcd3gw, and release twice", gatewayTxn, inOrder},
		{"gateway: health and version", gatewayHealth, inOrder},
	}
}

func gatewayPrefixes(p *probe) {
	for _, prefix := range []string{"/v3", "/v3beta", "/v3alpha", "/v2"} {
		p.say(prefix, p.sent("POST", prefix+"/kv/range", fmt.Sprintf(`{"key":%q}`, p.b64("a"))))
	}
}

func gatewayPaths(p *probe) {
	p.post("/v3/kv/lease/timetolive", `{"ID":7900}`)
	p.post("/v3/kv/lease/revoke", `{"ID":7900}`)
}

func gatewayErrors(p *probe) {
	p.post("/v3/kv/range", `{}`)
	p.post("/v3/kv/range", fmt.Sprintf(`{"key":%q,"revision":%d}`, p.b64("a"), p.base+farAhead))
	p.post("/v3/lease/revoke", `{"ID":7900}`)
	p.lease(60)
	p.post("/v3/lease/grant", fmt.Sprintf(`{"TTL":60,"ID":%d}`, p.leases[0]))
}

func gatewayMethods(p *probe) {
	p.say("GET", p.sent("GET", "/v3/kv/range", ""))
	p.say("PUT", p.sent("PUT", "/v3/kv/range", "{}"))
	p.post("/v3/kv/nothing", "{}")
}

func gatewayNumbers(p *probe) {
	p.post("/v3/lease/grant", `{"TTL":"60","ID":"8000"}`)
	p.post("/v3/lease/revoke", `{"ID":8000}`)
}

func gatewayZeros(p *probe) {
	p.post("/v3/kv/range", fmt.Sprintf(`{"key":%q}`, p.b64("a")))
	p.post("/v3/kv/deleterange", fmt.Sprintf(`{"key":%q}`, p.b64("a")))
	p.post("/v3/kv/put", fmt.Sprintf(`{"key":%q}`, p.b64("a")))
	p.post("/v3/kv/range", fmt.Sprintf(`{"key":%q}`, p.b64("a")))
}

func gatewayFields(p *probe) {
	p.put("a", "b")
	p.post("/v3/kv/range", fmt.Sprintf(`{"key":%q,"range_end":%q,"count_only":true}`, p.b64("a"), p.b64("z")))
	p.post("/v3/kv/range", fmt.Sprintf(`{"key":%q,"rangeEnd":%q,"countOnly":true}`, p.b64("a"), p.b64("z")))
	p.post("/v3/lease/grant", `{"ttl":60,"ID":8100}`)
	p.post("/v3/lease/revoke", `{"ID":8100}`)
}

func gatewayEnums(p *probe) {
	p.put("a", "b")
	for _, order := range []string{`"DESCEND"`, "2", `"SIDEWAYS"`} {
		p.post("/v3/kv/range", fmt.Sprintf(`{"key":%q,"range_end":%q,"keys_only":true,"sort_order":%s}`,
			p.b64("a"), p.b64("z"), order))
	}
}

func gatewayBase64(p *probe) {
	for _, key := range []string{"a", "!!!!", "_w=="} {
		p.say(strings.Fields(p.sent("POST", "/v3/kv/range", fmt.Sprintf(`{"key":%q}`, key)))[0])
	}
}

// The error messages come from the JSON libraries.
func gatewayBodies(p *probe) {
	for _, body := range []string{"", "{", "[]", "null"} {
		p.say(strings.Fields(p.sent("POST", "/v3/lease/leases", body))[0])
	}
}

func gatewayWatch(p *probe) {
	next := p.lines("/v3/watch", fmt.Sprintf(`{"create_request":{"key":%q}}`, p.b64("a")))
	p.say(next())
	p.put("a")
	p.remove("a")
	p.say(next())
	p.say(next())
}

func gatewayWatchRefused(p *probe) {
	next := p.lines("/v3/watch", fmt.Sprintf(`{"create_request":{"key":%q,"range_end":%q}}`, p.b64("b"), p.b64("a")))
	p.say(next())
}

func gatewayKeepAlive(p *probe) {
	for _, id := range []int64{p.lease(60), 8200} {
		next := p.lines("/v3/lease/keepalive", fmt.Sprintf(`{"ID":%d}`, id))
		p.say(next())
		p.say(next())
	}
}

func gatewayTxn(p *probe) {
	lock := `{"compare":[{"key":%[1]q,"result":"EQUAL","target":"CREATE","create_revision":0}],` +
		`"success":[{"request_put":{"key":%[1]q,"value":"bWU=","lease":%[2]d}}],"failure":[{"request_range":{"key":%[1]q}}]}`
	release := `{"compare":[{"key":%[1]q,"result":"EQUAL","target":"VALUE","value":"bWU="}],"success":[{"request_delete_range":{"key":%[1]q}}]}`
	for range 2 {
		p.post("/v3/kv/txn", fmt.Sprintf(lock, p.b64("m"), p.lease(60)))
	}
	for range 2 {
		p.post("/v3/kv/txn", fmt.Sprintf(release, p.b64("m")))
	}
}

func gatewayHealth(p *probe) {
	for _, path := range []string{"/health", "/livez", "/readyz", "/version"} {
		p.say(path, p.sent("GET", path, ""))
	}
}
