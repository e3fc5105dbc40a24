package signature

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"aead.dev/minisign"
	"github.com/sigstore/sigstore/pkg/cryptoutils"
	"github.com/sigstore/sigstore/pkg/signature"
	"github.com/sigstore/sigstore/pkg/signature/options"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// key is a signer's public key.
type key struct {
	name, id string
	minisign *minisign.PublicKey // nil for cosign
	// cosign has a verifier for each hash function that cosign uses with the key.
	cosign map[crypto.Hash]signature.Verifier
}

// CheckKeyFile returns an error unless a file has a public key of cosign or minisign.
func CheckKeyFile(file string) error {
	_, err := readKeys(file)
	return err
}

// readKeys returns the keys in a file: one of minisign, or any number in PEM.
func readKeys(file string) (keys []*key, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	text = strict.ToUTF8OrRaw(text)
	blocks := pemBlock().FindAll(text, -1)
	if blocks == nil {
		blocks = [][]byte{text}
	}
	for _, block := range blocks {
		k, err := parseKey(file, block)
		if err != nil {
			return nil, err
		}
		keys = append(keys, k)
	}
	return keys, nil
}

var pemBlock = lazyregexp.New(`(?s)-----BEGIN.*?(-----END.*?-----|$)`)

func parseKey(file string, text []byte) (*key, error) {
	k := &key{name: strings.TrimSuffix(filepath.Base(file), filepath.Ext(file))}
	if !bytes.Contains(text, []byte("-----BEGIN")) {
		k.minisign = new(minisign.PublicKey)
		if err := k.minisign.UnmarshalText(
			bytes.TrimSpace(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")))); err != nil {
			return nil, fmt.Errorf("%s is not a public key of cosign or minisign", file)
		}
		k.id = fmt.Sprintf("%016X", k.minisign.ID())
		return k, nil
	}
	public, err := cryptoutils.UnmarshalPEMToPublicKey(text)
	if err != nil {
		return nil, fmt.Errorf("%s is not a public key: %w", file, err)
	}
	k.cosign, err = loadVerifiers(public)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be used: %w", file, err)
	}
	der, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be used: %w", file, err)
	}
	sum := sha256.Sum256(der)
	k.id = hex.EncodeToString(sum[:8])
	return k, nil
}

// unhashed stands for pure Ed25519, which signs the message itself.
const unhashed crypto.Hash = 0

// loadVerifiers covers cosign 2, which uses SHA-256 or pure Ed25519, and cosign 3, which matches the hash function to
// the curve and may use Ed25519ph (sigstore/sigstore, pkg/signature/algorithm_registry.go).
func loadVerifiers(public crypto.PublicKey) (map[crypto.Hash]signature.Verifier, error) {
	hashes := []crypto.Hash{crypto.SHA256}
	switch public := public.(type) {
	case ed25519.PublicKey:
		pure, err := signature.LoadED25519Verifier(public)
		if err != nil {
			return nil, err
		}
		prehashed, err := signature.LoadED25519phVerifier(public)
		return map[crypto.Hash]signature.Verifier{unhashed: pure, crypto.SHA512: prehashed}, err
	case *ecdsa.PublicKey:
		switch public.Curve {
		case elliptic.P384():
			hashes = append(hashes, crypto.SHA384)
		case elliptic.P521():
			hashes = append(hashes, crypto.SHA512)
		}
	}
	verifiers := map[crypto.Hash]signature.Verifier{}
	for _, hash := range hashes {
		v, err := signature.LoadVerifier(public, hash)
		if err != nil {
			return nil, err
		}
		verifiers[hash] = v
	}
	return verifiers, nil
}

// hasSigned reports whether the key has signed a message.
func (k *key) hasSigned(message, sig []byte) bool {
	for _, v := range k.cosign {
		if v.VerifySignature(bytes.NewReader(sig), bytes.NewReader(message)) == nil {
			return true
		}
	}
	return false
}

// mayHaveSigned reports whether sig can be a signature by the key with a hash function. It saves downloads.
func (k *key) mayHaveSigned(hash crypto.Hash, sig []byte) bool {
	isEd25519 := k.cosign[unhashed] != nil
	return k.cosign[hash] != nil && isEd25519 == (len(sig) == ed25519.SignatureSize)
}

// hasSignedDigest reports whether the key has signed a message with the given digest. For unhashed, that is the
// message.
func (k *key) hasSignedDigest(hash crypto.Hash, digest, sig []byte) bool {
	if hash == unhashed {
		return k.cosign[hash].VerifySignature(bytes.NewReader(sig), bytes.NewReader(digest)) == nil
	}
	return k.cosign[hash].VerifySignature(bytes.NewReader(sig), nil, options.WithDigest(digest)) == nil
}

func (k *key) signature(digest, note string) *api.Signature {
	return &api.Signature{Digest: digest, Key: k.name, KeyID: k.id, Commit: commitIn(note), Note: note}
}

// keysFor returns the keys that may sign for a job. Their files are read each time, which takes less than the requests
// that follow, so that a new key needs no restart.
func keysFor(files []config.SignatureKey, jobs []string) (keys []*key, err error) {
	for _, f := range files {
		if slices.ContainsFunc(jobs, func(job string) bool { ok, _ := path.Match(f.Jobs, job); return ok }) {
			k, err := readKeys(f.File)
			if err != nil {
				return nil, fmt.Errorf("signatures.keys: %w", err)
			}
			keys = append(keys, k...)
		}
	}
	return keys, nil
}
