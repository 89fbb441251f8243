package etcd

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/keyspace"
)

// Only a comparison that a newer key cannot satisfy makes a delayed write harmless.
func TestWhichRequestsCanEndANewerHold(t *testing.T) {
	deletes := []keyspace.Op{{Kind: keyspace.Get}, {Kind: keyspace.Delete}}
	for _, c := range []struct {
		condition keyspace.Compare
		harmless  bool
	}{
		{keyspace.Compare{Field: keyspace.FieldCreated, Relation: keyspace.Equal, Number: 7}, true},
		{keyspace.Compare{Field: keyspace.FieldModified, Relation: keyspace.Less, Number: 7}, true},
		{keyspace.Compare{Field: keyspace.FieldModified, Relation: keyspace.Greater, Number: 7}, false},
		{keyspace.Compare{Field: keyspace.FieldVersion, Relation: keyspace.Equal}, true},
		{keyspace.Compare{Field: keyspace.FieldVersion, Relation: keyspace.Equal, Number: 1}, false},
		{keyspace.Compare{Field: keyspace.FieldVersion, Relation: keyspace.Greater}, false},
		{keyspace.Compare{Field: keyspace.FieldValue, Relation: keyspace.Equal}, false},
	} {
		r := keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{If: []keyspace.Compare{c.condition}, Then: deletes}}
		if canEndNewerHold(&r) == c.harmless {
			t.Errorf("a delete if %+v: want harmless to be %t", c.condition, c.harmless)
		}
		r.Txn.Else = deletes
		require.True(t, canEndNewerHold(&r), "a comparison excuses a delete in the other branch")
	}
	require.True(t, canEndNewerHold(&keyspace.Request{Kind: keyspace.Revoke}), "a revoke counts as harmless")
}

// The second attempt keeps the client's identity and conditions, and never takes the other branch.
func TestConditionOfAnOverdueTransaction(t *testing.T) {
	key := keyspace.Interval{Key: "a", End: "b"}
	mine := keyspace.Compare{Interval: key, Field: keyspace.FieldValue, Value: "me"}
	unchanged := keyspace.Compare{Interval: key, Field: keyspace.FieldModified, Relation: keyspace.Less, Number: 8}
	ops := []keyspace.Op{{Kind: keyspace.Get}, {Kind: keyspace.Delete, Interval: key}}
	r := &keyspace.Request{By: 3, Txn: keyspace.Txn{If: []keyspace.Compare{mine}, Then: ops, Else: ops}}
	assert.Equal(t, &keyspace.Request{By: 3, Txn: keyspace.Txn{If: []keyspace.Compare{mine, unchanged}, Then: ops}},
		ifUnchangedSince(r, 7))
}
