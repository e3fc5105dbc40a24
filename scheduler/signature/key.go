package signature

import (
	"bytes"
	"crypto"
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
	"github.com/perigee-sched/perigee/config"
)

// key is a public key of somebody who signs.
type key struct {
	name, id string
	minisign *minisign.PublicKey // nil for cosign
	cosign   signature.Verifier
}

// ReadKey returns an error unless a file has a public key of cosign or minisign.
func ReadKey(file string) error {
	_, err := readKey(file)
	return err
}

func readKey(file string) (*key, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	k := &key{name: strings.TrimSuffix(filepath.Base(file), filepath.Ext(file))}
	if !bytes.Contains(text, []byte("-----BEGIN")) {
		k.minisign = new(minisign.PublicKey)
		if err := k.minisign.UnmarshalText(bytes.TrimSpace(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")))); err != nil {
			return nil, fmt.Errorf("%s is not a public key of cosign or minisign", file)
		}
		k.id = fmt.Sprintf("%016X", k.minisign.ID())
		return k, nil
	}
	public, err := cryptoutils.UnmarshalPEMToPublicKey(text)
	if err != nil {
		return nil, fmt.Errorf("%s is not a public key: %w", file, err)
	}
	if k.cosign, err = signature.LoadVerifier(public, crypto.SHA256); err != nil {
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

// signed reports whether the key has signed a message.
func (k *key) signed(message, sig []byte) bool {
	return k.cosign != nil && k.cosign.VerifySignature(bytes.NewReader(sig), bytes.NewReader(message)) == nil
}

// signedDigest reports whether the key has signed something with a SHA-256. Ed25519 keys need all of it.
func (k *key) signedDigest(digest, sig []byte) bool {
	return k.cosign != nil && k.cosign.VerifySignature(bytes.NewReader(sig), nil, options.WithDigest(digest)) == nil
}

func (k *key) signature(digest, note string) *api.Signature {
	return &api.Signature{Digest: digest, Key: k.name, KeyID: k.id, Commit: commitIn(note), Note: note}
}

// keysFor returns the keys that may sign for a job. Their files are read each time, which takes less than the requests
// that follow, so that a new key needs no restart.
func keysFor(files []config.SignatureKey, jobs []string) (keys []*key, err error) {
	for _, f := range files {
		if slices.ContainsFunc(jobs, func(job string) bool { ok, _ := path.Match(f.Jobs, job); return ok }) {
			k, err := readKey(f.File)
			if err != nil {
				return nil, fmt.Errorf("signatures.keys: %w", err)
			}
			keys = append(keys, k)
		}
	}
	return keys, nil
}
