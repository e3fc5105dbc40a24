package core

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// CreateSigningKey adds a key for identity tokens. The first key is active at once, and any other is pending.
type CreateSigningKey struct {
	ID          string
	Public      []byte
	Private     *record.Sealed
	OnlyIfFirst bool
}

func (CreateSigningKey) cost() int                       { return 1 }
func (op CreateSigningKey) subject(rq *requests) subject { return rq.keySubject(op.ID) }

func (op CreateSigningKey) apply(rq *requests) (Result, *Error) {
	return rq.identities.createKey(op, rq.actor)
}

// NoteSigningKey records whether the issuer's URL serves the pending key. It comes from the scheduler itself.
type NoteSigningKey struct {
	ID        string
	Published bool
}

func (NoteSigningKey) cost() int                       { return 1 }
func (op NoteSigningKey) subject(rq *requests) subject { return rq.keySubject(op.ID) }

func (op NoteSigningKey) apply(rq *requests) (Result, *Error) { return rq.identities.noteKey(op), nil }

// ActivateSigningKey makes the pending key sign, and retires the active one.
type ActivateSigningKey struct{ ID string }

func (ActivateSigningKey) cost() int                       { return 1 }
func (op ActivateSigningKey) subject(rq *requests) subject { return rq.keySubject(op.ID) }

func (op ActivateSigningKey) apply(rq *requests) (Result, *Error) {
	return rq.identities.activateKey(op.ID)
}

// RemoveSigningKey removes a pending or retired key.
type RemoveSigningKey struct{ ID string }

func (RemoveSigningKey) cost() int                       { return 1 }
func (op RemoveSigningKey) subject(rq *requests) subject { return rq.keySubject(op.ID) }

func (op RemoveSigningKey) apply(rq *requests) (Result, *Error) {
	return rq.identities.removeKey(op.ID)
}

// maxSigningKeys keeps the published set small, since verifiers limit it.
const maxSigningKeys = 8

func (rq *requests) keySubject(id string) subject {
	return subject{object: id, fields: func(string) []auditField { return rq.identities.keyFields() }}
}

func errNoSigningKey(key string) *Error {
	return &Error{Kind: NotFound, Detail: "there is no signing key " + key}
}

// editKeys changes and stores a copy of the keys, since readers share the record.
func (id *identities) editKeys(edit func(*record.SigningKeys)) Result {
	next := new(record.SigningKeys)
	proto.Merge(next, id.signingKeys)
	edit(next)
	id.signingKeys = next
	id.put(record.KeySigningKeys, next)
	return Result{Changed: true}
}

func (id *identities) createKey(op CreateSigningKey, actor string) (Result, *Error) {
	key := &record.SigningKey{Id: op.ID, PublicKey: op.Public, CreatedAt: id.wall(), CreatedBy: actor}
	switch keys := id.signingKeys; {
	case keys == nil:
		key.ActivatedAt = key.CreatedAt
	case op.OnlyIfFirst:
		return Result{}, nil
	case keys.Pending() != nil:
		return Result{}, conflict("signing key %s is already pending: activate or remove it first", keys.Pending().Id)
	case len(keys.Keys) >= maxSigningKeys:
		return Result{}, conflict("there are already %d signing keys, which is the limit: remove a retired one",
			maxSigningKeys)
	}
	id.put(record.SealedSigningKey(op.ID), op.Private)
	return id.editKeys(func(next *record.SigningKeys) { next.Keys = append(next.Keys, key) }), nil
}

func (id *identities) noteKey(op NoteSigningKey) Result {
	if k := id.signingKeys.Pending(); k == nil || k.Id != op.ID || op.Published == (k.PublishedAt != 0) {
		return Result{}
	}
	return id.editKeys(func(next *record.SigningKeys) {
		next.Pending().PublishedAt = 0
		if op.Published {
			next.Pending().PublishedAt = id.wall()
		}
	})
}

func (id *identities) activateKey(key string) (Result, *Error) {
	switch k := id.signingKeys.Find(key); {
	case k == nil:
		return Result{}, errNoSigningKey(key)
	case k.RetiredAt != 0:
		return Result{}, conflict("signing key %s is retired, and its private key is deleted: create a new one", key)
	case k.ActivatedAt != 0:
		return Result{}, nil
	}
	id.delete(record.SealedSigningKey(id.signingKeys.Active().Id))
	return id.editKeys(func(next *record.SigningKeys) {
		next.Active().RetiredAt = id.wall()
		next.Pending().ActivatedAt = id.wall()
	}), nil
}

func (id *identities) removeKey(key string) (Result, *Error) {
	switch id.signingKeys.Find(key) {
	case nil:
		return Result{}, errNoSigningKey(key)
	case id.signingKeys.Active():
		return Result{}, conflict("signing key %s is active: create and activate another one first", key)
	case id.signingKeys.Pending():
		id.delete(record.SealedSigningKey(key))
	}
	return id.editKeys(func(next *record.SigningKeys) {
		next.Keys = slices.DeleteFunc(next.Keys, func(k *record.SigningKey) bool { return k.Id == key })
	}), nil
}

// keyFields returns the keys for the audit log.
func (id *identities) keyFields() []auditField {
	var all []string
	for _, k := range id.signingKeys.GetKeys() {
		all = append(all, k.Id)
	}
	return []auditField{{"keys", strings.Join(all, ",")}, {"active", id.signingKeys.Active().GetId()}}
}
