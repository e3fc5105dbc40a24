package identity

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const keyBits = 2048

// retention is how long a retired key stays published. It exceeds the longest TTL that can be configured, since the
// setting may have changed after the key's last token.
const retention = 25 * time.Hour

// Key is a new signing key.
type Key struct {
	ID      string
	Public  []byte
	Private *record.Sealed
}

// NewKey generates a key, and encrypts its private part.
func (i *Issuer) NewKey() (Key, error) {
	keys := i.Keys()
	if len(keys.IDs()) == 0 {
		return Key{}, errors.New("a signing key cannot be encrypted: restore the file in secrets.key, " +
			"or make a new one with `perigee secret key`")
	}
	private, err := rsa.GenerateKey(rand.Reader, keyBits)
	if err != nil {
		return Key{}, err
	}
	k := Key{Public: x509.MarshalPKCS1PublicKey(&private.PublicKey)}
	sum := sha256.Sum256(k.Public)
	k.ID = hex.EncodeToString(sum[:8])
	k.Private, err = keys.Seal(record.SealedSigningKey(k.ID), x509.MarshalPKCS1PrivateKey(private))
	return k, err
}

// signer is a decrypted key.
type signer struct {
	jose.Signer
	id string
}

func (i *Issuer) activeSigner(s State) (*signer, error) {
	active := s.SigningKeys().Active()
	if active == nil {
		return nil, errors.New("there is no signing key yet: the leader creates one once it can read secrets.key")
	}
	if cached := i.signer.Load(); cached != nil && cached.id == active.Id {
		return cached, nil
	}
	opened, err := i.open(s, active.Id)
	if err != nil {
		return nil, fmt.Errorf("%w; if that is lost, run `perigee identity key create`, and activate the new key", err)
	}
	i.signer.Store(opened)
	return opened, nil
}

func (i *Issuer) open(s State, id string) (*signer, error) {
	key := record.SealedSigningKey(id)
	der, err := i.Keys().Open(key, s.Sealed(key))
	if err != nil {
		return nil, fmt.Errorf("signing key %s cannot be decrypted: %w", id, err)
	}
	private, err := x509.ParsePKCS1PrivateKey(der)
	if err != nil {
		return nil, fmt.Errorf("parse signing key %s: %w", id, err)
	}
	opened, err := jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: jose.JSONWebKey{Key: private, KeyID: id}},
		new(jose.SignerOptions).WithType("JWT"))
	return &signer{opened, id}, err
}

// CheckActive returns why this scheduler cannot sign tokens, or nil.
func (i *Issuer) CheckActive(s State) error {
	_, err := i.activeSigner(s)
	return err
}

// CheckPending returns why this scheduler could not sign with the pending key. It is nil if there is no such key.
func (i *Issuer) CheckPending(s State) error {
	if k := s.SigningKeys().Pending(); k != nil {
		if _, err := i.open(s, k.Id); err != nil {
			return fmt.Errorf("%w; if that is lost, run `perigee identity key remove %s`", err, k.Id)
		}
	}
	return nil
}

// Describe returns the state of a key, and when that changes.
func (i *Issuer) Describe(k *record.SigningKey) api.SigningKey {
	out := api.SigningKey{
		ID: k.Id, State: api.SigningKeyPending, CreatedAt: time.UnixMilli(k.CreatedAt).UTC(), CreatedBy: k.CreatedBy,
	}
	switch {
	case k.RetiredAt != 0:
		out.State, out.ExpiresAt = api.SigningKeyRetired, record.OptionalTime(k.RetiredAt+retention.Milliseconds())
	case k.ActivatedAt != 0:
		out.State = api.SigningKeyActive
	case k.PublishedAt != 0:
		out.ActivatesAt = record.OptionalTime(k.PublishedAt + i.RotationDelay.Milliseconds())
	}
	return out
}
