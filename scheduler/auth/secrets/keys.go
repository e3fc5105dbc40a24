// Package secrets encrypts the values of stored secrets, with keys from a file.
//
// The journal holds the encrypted values, and never a key. Other packages decide which values to store, and who may
// read them.
package secrets

import (
	"bufio"
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/google/renameio/v2"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Keys are the keys of a file. The first one encrypts, and each decrypts the values that it encrypted. The zero value
// has none.
type Keys struct{ all []key }

type key struct {
	id      string
	aead    cipher.AEAD
	macKey  []byte // HMAC key of Conceal and Proof
	removed bool   // no longer in the file; see Retain
}

// ephemeralID is the ID of keys that are not from a file.
const ephemeralID = "none"

// Ephemeral returns a random key for a scheduler whose key file cannot be read. It encrypts nothing. Tasks that start
// meanwhile authenticate with it, even after the file is back.
func Ephemeral() *Keys {
	secret := make([]byte, keySize)
	_, _ = rand.Read(secret) // never fails
	k := newKey(ephemeralID, secret)
	k.removed = true
	return &Keys{all: []key{k}}
}

// Retain returns k's keys, followed by the keys in prev that are no longer in the file. Retained keys only decrypt.
// Since they exist only in memory, this is the last chance to restore the file, or to reseal everything with another
// key.
func (k *Keys) Retain(prev *Keys) *Keys {
	all := slices.Clone(k.all)
	for _, old := range prev.all {
		if !slices.ContainsFunc(all, func(candidate key) bool { return candidate.id == old.id }) {
			old.removed = true
			all = append(all, old)
		}
	}
	return &Keys{all}
}

// ErrNoKey means that there is no key to seal with.
var ErrNoKey = errors.New("there is no key")

// MissingKeyError means that a value was sealed with a key that is not in the file.
type MissingKeyError struct{ ID string }

func (e *MissingKeyError) Error() string {
	return fmt.Sprintf("it requires the key %s, which this scheduler lacks: add it to the file in secrets.key", e.ID)
}

const keySize = 32 // for AES-256

// AddKey puts a new key before those in a file, which it creates if there is none. It returns the ID of the key.
func AddKey(path string) (id string, err error) {
	before, err := os.ReadFile(path)
	if err == nil {
		_, err = Read(path)
	} else if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	if err != nil {
		return "", err
	}
	line := NewKey()
	id, _, _ = strings.Cut(line, " ")
	return id, replaceFile(path, append([]byte(line+"\n"), before...))
}

// replaceFile writes a file atomically. It keeps the permissions and, for root, the owner, which the scheduler needs to
// read it.
func replaceFile(path string, content []byte) error {
	f, err := renameio.NewPendingFile(path, renameio.WithPermissions(0o600), renameio.WithExistingPermissions())
	if err != nil {
		return err
	}
	defer f.Cleanup()
	if old, err := os.Stat(path); err == nil && os.Geteuid() == 0 {
		if owner, ok := old.Sys().(*syscall.Stat_t); ok {
			if err := f.Chown(int(owner.Uid), int(owner.Gid)); err != nil {
				return err
			}
		}
	}
	if _, err := f.Write(content); err != nil {
		return err
	}
	return f.CloseAtomicallyReplace()
}

// NewKey returns a line for a file of keys.
func NewKey() string {
	secret := make([]byte, keySize)
	_, _ = rand.Read(secret) // never fails
	return idOf(secret) + " " + base64.StdEncoding.EncodeToString(secret)
}

// idOf returns the ID of a key, which also detects damage to the file.
func idOf(secret []byte) string {
	sum := sha256.Sum256(append([]byte("perigee secrets key\n"), secret...))
	return hex.EncodeToString(sum[:4])
}

// Read reads a key file, which has one line per key, with its ID. It skips empty lines and lines that begin with #.
// Errors do not quote the file.
func Read(path string) (*Keys, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	k, lines, n := &Keys{}, bufio.NewScanner(bytes.NewReader(text)), 0
	for lines.Scan() {
		n++
		line := strings.TrimSpace(lines.Text())
		if line == "" || line[0] == '#' {
			continue
		}
		id, encoded, _ := strings.Cut(line, " ")
		secret, err := base64.StdEncoding.DecodeString(strings.TrimSpace(encoded))
		if err != nil || len(secret) != keySize || idOf(secret) != id {
			return nil, fmt.Errorf("%s: line %d is not a key, or is damaged: restore it from a copy; "+
				"`perigee secret key` makes new ones", path, n)
		}
		k.all = append(k.all, newKey(id, secret))
	}
	if len(k.all) == 0 {
		return nil, fmt.Errorf("%s has no key: `perigee secret key` makes one", path)
	}
	return k, lines.Err()
}

// newKey returns the key with a secret of keySize.
func newKey(id string, secret []byte) key {
	block, err := aes.NewCipher(secret)
	if err != nil {
		panic(err) // the size is right
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		panic(err) // AES has the block size that GCM requires
	}
	macKey := sha256.Sum256(append([]byte("perigee digests\n"), secret...))
	return key{id: id, aead: aead, macKey: macKey[:]}
}

// IDs returns the IDs of the keys in the file, starting with the key that encrypts.
func (k *Keys) IDs() []string {
	ids := []string{}
	for i := range k.all {
		if !k.all[i].removed {
			ids = append(ids, k.all[i].id)
		}
	}
	return ids
}

// Seal encrypts a value. recordKey is its key in the journal, used as associated data: the value cannot be decrypted
// under any other.
func (k *Keys) Seal(recordKey string, value []byte) (*record.Sealed, error) {
	if len(k.all) == 0 || k.all[0].removed {
		return nil, ErrNoKey
	}
	first := k.all[0]
	return &record.Sealed{Key: first.id, Value: first.aead.Seal(nil, nil, value, []byte(recordKey))}, nil
}

// Open decrypts a value that Seal encrypted for the same recordKey.
func (k *Keys) Open(recordKey string, sealed *record.Sealed) ([]byte, error) {
	if sealed == nil {
		return nil, errors.New("its value is missing")
	}
	for _, candidate := range k.all {
		if candidate.id != sealed.Key {
			continue
		}
		value, err := candidate.aead.Open(nil, nil, sealed.Value, []byte(recordKey))
		if err != nil {
			return nil,
				errors.New("it was changed, or belongs to another place: restore it from a backup, or set it again")
		}
		return value, nil
	}
	return nil, &MissingKeyError{sealed.Key}
}

// Conceal returns an HMAC of a digest, which reveals nothing without the keys. A plain digest would let others guess
// short values.
func (k *Keys) Conceal(digest string) string {
	if len(k.all) == 0 {
		return ""
	}
	h := hmac.New(sha256.New, k.all[0].macKey)
	h.Write([]byte(digest))
	return hex.EncodeToString(h.Sum(nil))
}

// Proof returns the credential that an executor presents to get the secrets of a task. The task's key alone is not
// enough: it can be derived from the journal, so anyone with the journal could request the secrets from a scheduler.
func (k *Keys) Proof(taskKey string) string {
	if len(k.all) == 0 {
		return taskKey
	}
	return k.all[0].id + "." + k.all[0].proof(taskKey)
}

// Check verifies the proof of a task's key. It returns a MissingKeyError if that requires a key that is not in the
// file.
func (k *Keys) Check(taskKey, proof string) error {
	id, _, signed := strings.Cut(proof, ".")
	if !signed && len(k.all) == 0 && hmac.Equal([]byte(taskKey), []byte(proof)) {
		return nil
	}
	for _, candidate := range k.all {
		if candidate.id == id && hmac.Equal([]byte(id+"."+candidate.proof(taskKey)), []byte(proof)) {
			return nil
		}
	}
	ok := slices.ContainsFunc(k.all, func(candidate key) bool { return candidate.id == id })
	switch {
	case id == ephemeralID:
		return errors.New("the scheduler that started this task had no key for secrets: the next attempt gets them")
	case signed && !ok:
		return &MissingKeyError{id}
	}
	return errors.New("the key is not that of this task")
}

func (k *key) proof(taskKey string) string {
	h := hmac.New(sha256.New, k.macKey)
	h.Write([]byte("perigee task " + taskKey))
	return hex.EncodeToString(h.Sum(nil))
}
