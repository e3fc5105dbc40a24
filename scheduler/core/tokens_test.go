package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func (w *world) send(r Request) (Result, *Error) {
	w.t.Helper()
	w.requests++
	r.ID, r.Actor = w.requests, "ann"
	ready := w.step(r)
	require.Len(w.t, ready.Replies, 1)
	return ready.Replies[0].Result, ready.Replies[0].Err
}

func newToken(id string) *record.Token {
	return &record.Token{Id: id, Team: "*", Role: "admin", Hash: []byte("hash of " + id)}
}

func newLeaderWorld(t *testing.T) *world {
	t.Helper()
	w := newWorld(t)
	w.do("lead")
	return w
}

func TestToken_IsInitialisedOnce(t *testing.T) {
	t.Parallel()
	w := newLeaderWorld(t)
	result, err := w.send(Request{Op: InitToken{newToken("a")}})
	require.Nil(t, err)
	require.Equal(t, Result{Token: "a", Changed: true, Created: true}, result)
	_, err = w.send(Request{Op: InitToken{newToken("b")}})
	require.Equal(t, Conflict, err.Kind)
	_, err = w.send(Request{Op: RevokeToken{"a"}})
	require.Nil(t, err)
	w.do("fail over")
	_, err = w.send(Request{Op: InitToken{newToken("b")}})
	require.Equal(t, Conflict, err.Kind, "nor after it was revoked, by another leader")
	require.Nil(t, w.records[record.TokenKey("b")])
}

func TestToken_IsRevokedForGood(t *testing.T) {
	t.Parallel()
	w := newLeaderWorld(t)
	_, err := w.send(Request{Op: CreateToken{newToken("a")}})
	require.Nil(t, err)
	_, err = w.send(Request{Op: CreateToken{newToken("a")}})
	require.Equal(t, Conflict, err.Kind)
	created := w.records[record.TokenKey("a")].(*record.Token)
	require.Equal(t, w.now, created.CreatedAt)
	require.Equal(t, "ann", created.CreatedBy)
	result, err := w.send(Request{Op: RevokeToken{"a"}})
	require.Nil(t, err)
	require.True(t, result.Changed)
	require.NotEmpty(t, result.Warnings, "it was the last that may make others")
	at := w.now
	w.now += 1000
	result, err = w.send(Request{Op: RevokeToken{"a"}})
	require.Nil(t, err)
	require.False(t, result.Changed)
	require.Equal(t, at, w.records[record.TokenKey("a")].(*record.Token).RevokedAt)
	_, err = w.send(Request{Op: RevokeToken{"b"}})
	require.Equal(t, NotFound, err.Kind)
}

func TestToken_UseIsSavedOnceAMinute(t *testing.T) {
	t.Parallel()
	w := newLeaderWorld(t)
	for _, id := range []string{"a", "b"} {
		_, err := w.send(Request{Op: CreateToken{newToken(id)}})
		require.Nil(t, err)
	}
	use := func(at int64) []Write {
		w.requests++
		ready := w.step(Request{
			ID: w.requests,
			Op: UseTokens{[]TokenUse{{"a", "10.0.0.1", at}, {"b", "10.0.0.2", at}, {"gone", "10.0.0.3", at}}},
		})
		require.Empty(t, ready.Events, "it is no event, nor in the audit log")
		return ready.Writes
	}
	first := w.now
	require.Len(t, use(first), 2)
	require.Empty(t, use(first+1_000_000), "a clock that is ahead does not count")
	w.now += TokenUseInterval
	require.Empty(t, use(first+TokenUseInterval-1))
	require.Len(t, use(first+TokenUseInterval), 2)
	b := w.records[record.TokenKey("b")].(*record.Token)
	require.Equal(t, first+TokenUseInterval, b.LastUsedAt)
	require.Equal(t, "10.0.0.2", b.LastUsedFrom)
	require.Equal(t, "admin", b.Role)
}

// Expired and revoked tokens are evicted, the oldest first. Valid ones are never dropped.
func TestToken_NumberIsBounded(t *testing.T) {
	t.Parallel()
	w := newLeaderWorld(t)
	for i := range maxTokens {
		rec := newToken(fmt.Sprintf("t%05d", i))
		switch i {
		case 7:
			rec.RevokedAt = w.now - 2
		case 9:
			rec.ExpiresAt = w.now - 3
		}
		w.records[record.TokenKey(rec.Id)] = rec
	}
	w.do("fail over")
	for _, goes := range []string{"t00009", "t00007"} {
		_, err := w.send(Request{Op: CreateToken{newToken("instead of " + goes)}})
		require.Nil(t, err)
		require.Nil(t, w.records[record.TokenKey(goes)])
		require.Len(t, w.core.tokens.byID, maxTokens)
	}
	_, err := w.send(Request{Op: CreateToken{newToken("one too many")}})
	require.Equal(t, Conflict, err.Kind)
}

func TestIdempotencyKey_IsScopedToItsSender(t *testing.T) {
	t.Parallel()
	w := newLeaderWorld(t)
	first, err := w.send(Request{Op: CreateToken{newToken("a")}, IdempotencyKey: "k", KeyOwner: "ann", Digest: "d"})
	require.Nil(t, err)
	second, err := w.send(Request{Op: CreateToken{newToken("b")}, IdempotencyKey: "k", KeyOwner: "ann", Digest: "d"})
	require.Nil(t, err)
	require.True(t, second.Repeated)
	require.Equal(t, first.Token, second.Token)
	other, err := w.send(Request{Op: CreateToken{newToken("c")}, IdempotencyKey: "k", KeyOwner: "ben", Digest: "d"})
	require.Nil(t, err)
	require.Equal(t, Result{Token: "c", Changed: true, Created: true}, other,
		"another user's key does not reveal ann's response")
	_, err = w.send(Request{Op: CreateToken{newToken("e")}, IdempotencyKey: "k", KeyOwner: "ann", Digest: "another"})
	require.Equal(t, Mismatch, err.Kind)
}

// All later leaders keep the secret of the first one.
func TestSecret_IsTakenOnce(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.step(Elected{Scheduler: "s1", Incarnation: "abcd", Secret: []byte("first")})
	w.load()
	w.step(Elected{Scheduler: "s2", Incarnation: "wxyz", Secret: []byte("second")})
	require.Equal(t, "first", string(w.records[record.KeyCluster].(*record.Cluster).Secret))

	old := proto.CloneOf(w.records[record.KeyCluster].(*record.Cluster))
	old.Secret = nil // written by a version without secrets
	w.records[record.KeyCluster] = old
	w.load()
	w.step(Elected{Scheduler: "s3", Incarnation: "wxyz", Secret: []byte("third")})
	require.Equal(t, "third", string(w.records[record.KeyCluster].(*record.Cluster).Secret))
}

// Sign-outs leave only once they have expired, since their sessions would work again.
func TestSignOut_NumberIsBounded(t *testing.T) {
	t.Parallel()
	w := newLeaderWorld(t)
	for i := range maxSignOuts {
		rec := &record.SignOut{Session: fmt.Sprint(i), ExpiresAt: w.now + 3_600_000}
		if i == 7 {
			rec.ExpiresAt = w.now - 1
		}
		w.records[record.SignOutKey(rec.Session)] = rec
	}
	w.do("fail over")
	for range 2 {
		_, err := w.send(Request{Op: SignOut{Session: "instead of 7", KeepFor: 3_600_000}})
		require.Nil(t, err)
	}
	require.Nil(t, w.records[record.SignOutKey("7")])
	_, err := w.send(Request{Op: SignOut{Session: "one too many", KeepFor: 3_600_000}})
	require.Equal(t, Conflict, err.Kind)
	require.Len(t, w.core.tokens.signOuts, maxSignOuts)
}
