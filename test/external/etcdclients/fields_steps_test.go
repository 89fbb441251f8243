//go:build external

package etcdclients

// An rpc is one method of etcd's API.
type rpc struct {
	method string // in gRPC
	path   string // in the JSON gateway, below /v3/
	// messages is the full name of its request and response types, without those two words.
	messages string
}

func coreRPC(service, name, path string) rpc {
	return rpc{"/etcdserverpb." + service + "/" + name, path, "etcdserverpb." + name}
}

// rpcs returns the methods by the names that steps use. A second name confines a difference to
// the steps with that name.
func rpcs() map[string]rpc {
	return map[string]rpc{
		"range":      coreRPC("KV", "Range", "kv/range"),
		"keysonly":   coreRPC("KV", "Range", "kv/range"),
		"put":        coreRPC("KV", "Put", "kv/put"),
		"delete":     coreRPC("KV", "DeleteRange", "kv/deleterange"),
		"txn":        coreRPC("KV", "Txn", "kv/txn"),
		"watch":      coreRPC("Watch", "Watch", "watch"),
		"replay":     coreRPC("Watch", "Watch", "watch"),
		"grant":      coreRPC("Lease", "LeaseGrant", "lease/grant"),
		"revoke":     coreRPC("Lease", "LeaseRevoke", "lease/revoke"),
		"keepalive":  coreRPC("Lease", "LeaseKeepAlive", "lease/keepalive"),
		"timetolive": coreRPC("Lease", "LeaseTimeToLive", "lease/timetolive"),
		"leases":     coreRPC("Lease", "LeaseLeases", "lease/leases"),
		"members":    coreRPC("Cluster", "MemberList", "cluster/member/list"),
		"status":     coreRPC("Maintenance", "Status", "maintenance/status"),
		"alarm":      coreRPC("Maintenance", "Alarm", "maintenance/alarm"),
		"login":      coreRPC("Auth", "Authenticate", "auth/authenticate"),
		"authstatus": coreRPC("Auth", "AuthStatus", "auth/status"),
		"lock":       {"/v3lockpb.Lock/Lock", "lock/lock", "lockd.etcd.Lock"},
		"unlock":     {"/v3lockpb.Lock/Unlock", "lock/unlock", "lockd.etcd.Unlock"},
		"campaign":   {"/v3electionpb.Election/Campaign", "election/campaign", "lockd.etcd.Campaign"},
		"proclaim":   {"/v3electionpb.Election/Proclaim", "election/proclaim", "lockd.etcd.Proclaim"},
		"leader":     {"/v3electionpb.Election/Leader", "election/leader", "lockd.etcd.Leader"},
		"observe":    {"/v3electionpb.Election/Observe", "election/observe", "lockd.etcd.Leader"},
		"resign":     {"/v3electionpb.Election/Resign", "election/resign", "lockd.etcd.Resign"},
	}
}

// A fieldStep sends requests in a new call, and reads one response. Without requests, it reads the
// next response of the method's last call.
//
// Requests are JSON, in which <text> stands for bytes, and $method.field for that field's last
// value in a response from the same server.
type fieldStep struct{ rpc, requests string }

func clusterSteps() []fieldStep {
	return []fieldStep{
		{"login", `{"name":"root","password":"wrong"}`},
		{"login", `{"name":"root","password":"` + rootPassword + `"}`},
		{"authstatus", `{}`},
		{"status", `{}`},
		{"members", `{}`},
		{"members", `{"linearizable":true}`},
		{"alarm", `{}`},
		{"alarm", `{"action":"DEACTIVATE","memberID":1,"alarm":"NOSPACE"}`},
	}
}

func keySteps() []fieldStep {
	return []fieldStep{
		{"range", `{"key":<a>}`},
		{"grant", `{"ID":1,"TTL":3600}`},
		{"grant", `{"ID":1,"TTL":3600}`},
		{"put", `{"key":<a>,"value":<1>,"lease":1,"prev_kv":true}`},
		{"put", `{"key":<a>,"value":<2>,"ignore_lease":true,"prev_kv":true}`},
		{"put", `{"key":<b>,"value":<3>}`},
		{"range", `{"key":<a>,"range_end":<z>}`},
		{"range", `{"key":<a>,"range_end":<z>,"limit":1,"serializable":true}`},
		{"keysonly", `{"key":<a>,"range_end":<z>,"keys_only":true}`},
		{"range", `{"key":<a>,"range_end":<z>,"count_only":true}`},
		{"range", `{"key":<a>,"revision":$put.prev_kv.mod_revision}`},
		{"txn", `{}`},
		{"txn", `{"compare":[{"key":<a>,"target":"VERSION","version":9}],"failure":[{"request_range":{"key":<a>}}]}`},
		{"txn", `{"success":[{"request_range":{"key":<a>}},{"request_put":{"key":<c>}},
			{"request_delete_range":{"key":<b>,"prev_kv":true}}]}`},
		{"txn", `{"success":[{"request_txn":{"success":[{"request_put":{"key":<c>,"prev_kv":true}}]}}]}`},
		{"delete", `{"key":<b>,"range_end":<z>,"prev_kv":true}`},
		{"delete", `{"key":<b>}`},
		{"keepalive", `{"ID":1} {"ID":9}`},
		{"keepalive", ``},
		{"timetolive", `{"ID":1,"keys":true}`},
		{"timetolive", `{"ID":9}`},
		{"leases", `{}`},
		{"revoke", `{"ID":1}`},
		{"revoke", `{"ID":1}`},
	}
}

func watchSteps() []fieldStep {
	return []fieldStep{
		{"watch", `{"create_request":{"key":<w>,"prev_kv":true,"watch_id":5}}`},
		{"put", `{"key":<w>,"value":<1>}`},
		{"watch", ``},
		{"delete", `{"key":<w>}`},
		{"watch", ``},
		{"put", `{"key":<x>}`},
		{"replay", `{"create_request":{"key":<w>,"start_revision":$delete.header.revision}}`},
		{"replay", ``},
		{"watch", `{"create_request":{"key":<w>,"watch_id":6}} {"cancel_request":{"watch_id":6}}`},
		{"watch", ``},
		{"watch", `{"create_request":{"key":<w>,"range_end":<a>}}`},
	}
}

func lockSteps() []fieldStep {
	const leader = `"leader":{"name":<e>,"key":<e/2>,"lease":2,"rev":$campaign.leader.rev}`
	return []fieldStep{
		{"grant", `{"ID":2,"TTL":3600}`},
		{"lock", `{"name":<m>,"lease":2}`},
		{"unlock", `{"key":<m/2>}`},
		{"leader", `{"name":<e>}`},
		{"campaign", `{"name":<e>,"lease":2,"value":<1>}`},
		{"leader", `{"name":<e>}`},
		{"observe", `{"name":<e>}`},
		{"proclaim", `{` + leader + `,"value":<2>}`},
		{"observe", ``},
		{"resign", `{` + leader + `}`},
		{"proclaim", `{` + leader + `,"value":<3>}`},
	}
}
