package core

import (
	"cmp"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// CreateToken creates a token. Core adds the time and the creator.
type CreateToken struct{ Token *record.Token }

func (CreateToken) cost() int                    { return 1 }
func (CreateToken) subject(rq *requests) subject { return rq.tokenSubject("") }

func (op CreateToken) apply(rq *requests) (Result, *Error) {
	return rq.tokens.create(op.Token, rq.actor)
}

// InitToken creates the first token. It fails if there has been any.
type InitToken struct{ Token *record.Token }

func (InitToken) cost() int                    { return 1 }
func (InitToken) subject(rq *requests) subject { return rq.tokenSubject("") }

func (op InitToken) apply(rq *requests) (Result, *Error) {
	return rq.tokens.createFirst(op.Token, rq.actor)
}

// RevokeToken revokes a token.
type RevokeToken struct{ ID string }

func (RevokeToken) cost() int                       { return 1 }
func (op RevokeToken) subject(rq *requests) subject { return rq.tokenSubject(op.ID) }

func (op RevokeToken) apply(rq *requests) (Result, *Error) { return rq.tokens.revoke(op.ID, rq.actor) }

// UseTokens saves when and from where tokens were last used. It comes from the scheduler
// itself, not from a user.
type UseTokens struct{ Uses []TokenUse }

func (UseTokens) cost() int                 { return 1 }
func (UseTokens) subject(*requests) subject { return subject{} }

func (op UseTokens) apply(rq *requests) (Result, *Error) { return rq.tokens.recordUses(op.Uses) }

// TokenUse is the last use of a token.
type TokenUse struct {
	ID, From string
	At       int64 // Unix ms
}

// maxTokens limits the stored tokens. Beyond it, expired and revoked ones are evicted.
const maxTokens = 10_000

// TokenUseInterval is the minimum time between two saved uses of a token, in ms.
const TokenUseInterval = 60 * 1000

func (rq *requests) tokenSubject(id string) subject {
	team := func(id string) string { return rq.tokens.byID[id].GetTeam() }
	return subject{object: id, fields: rq.tokenFields, team: team}
}

func (k *tokens) store(t *record.Token) {
	k.byID[t.Id] = t
	k.put(record.TokenKey(t.Id), t)
}

// create adds a valid token. The API has already checked whether the caller may grant it.
func (k *tokens) create(t *record.Token, actor string) (Result, *Error) {
	if k.byID[t.Id] != nil {
		return Result{}, conflict("token %s already exists: try again", t.Id)
	}
	if len(k.byID) >= maxTokens && !k.evictOldest() {
		return Result{}, conflict("there are already %d tokens, which is the limit: revoke unused ones", maxTokens)
	}
	t = proto.CloneOf(t)
	t.CreatedAt, t.CreatedBy = k.now, actor
	k.store(t)
	return Result{Token: t.Id, Changed: true, Created: true}, nil
}

// evictOldest deletes the token that expired or was revoked first, and reports whether there
// was one.
func (k *tokens) evictOldest() bool {
	var first *record.Token
	for _, t := range k.byID {
		if ended := tokenEnd(t); k.hasEnded(t) &&
			(first == nil || cmp.Or(cmp.Compare(ended, tokenEnd(first)), cmp.Compare(t.Id, first.Id)) < 0) {
			first = t
		}
	}
	if first == nil {
		return false
	}
	delete(k.byID, first.Id)
	k.delete(record.TokenKey(first.Id))
	return true
}

// hasEnded reports whether a token is no longer valid. Expiry follows the wall clock.
func (k *tokens) hasEnded(t *record.Token) bool {
	return t.RevokedAt != 0 || t.ExpiresAt != 0 && t.ExpiresAt <= k.wall()
}

// tokenEnd returns when a token expires or was revoked; far in the future if never.
func tokenEnd(t *record.Token) int64 {
	end := int64(1) << 62
	for _, at := range []int64{t.ExpiresAt, t.RevokedAt} {
		if at != 0 {
			end = min(end, at)
		}
	}
	return end
}

func (k *tokens) createFirst(t *record.Token, actor string) (Result, *Error) {
	if len(k.byID) > 0 {
		return Result{}, conflict("the first token already exists")
	}
	return k.create(t, actor)
}

func (k *tokens) revoke(id, actor string) (Result, *Error) {
	t := k.byID[id]
	if t == nil {
		return Result{}, &Error{Kind: NotFound, Detail: fmt.Sprintf("there is no token %s", id)}
	}
	if t.RevokedAt != 0 {
		return Result{Token: id}, nil
	}
	t = proto.CloneOf(t)
	t.RevokedAt, t.RevokedBy = k.now, actor
	k.store(t)
	result := Result{Token: id, Changed: true}
	if !k.hasGlobalAdmin() {
		result.Warnings = []string{"no remaining token can create tokens for all teams"}
	}
	return result, nil
}

// hasGlobalAdmin reports whether any valid token may create others for all teams.
func (k *tokens) hasGlobalAdmin() bool {
	for _, t := range k.byID {
		if t.Role == access.Admin.String() && t.Team == access.AllTeams && len(t.Stages) == 0 && !k.hasEnded(t) {
			return true
		}
	}
	return false
}

// recordUses stores the last use of tokens, at most once per TokenUseInterval.
func (k *tokens) recordUses(uses []TokenUse) (Result, *Error) {
	for _, u := range uses {
		t := k.byID[u.ID]
		at := min(u.At, k.now) // the clock of the scheduler that reports it may be ahead
		if t == nil || at < t.LastUsedAt+TokenUseInterval && t.LastUsedAt <= k.wall() {
			continue
		}
		t = proto.CloneOf(t)
		t.LastUsedAt, t.LastUsedFrom = at, u.From
		k.store(t)
	}
	return Result{}, nil
}
