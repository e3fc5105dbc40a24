package pexroot

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/perigee-sched/perigee/executor/process"
)

const secretSize = 32

// dirName returns the name of a key's PEX_ROOT. It depends on the boot, because pex does not sync what it unpacks:
// after a power cut, it would trust truncated files.
func (s *Store) dirName(key string) string {
	mac := hmac.New(sha256.New, s.secret)
	mac.Write([]byte(process.BootID() + key))
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

// loadSecret returns the secret of the store in dir, and creates it if necessary.
func loadSecret(dir string) ([]byte, error) {
	name := filepath.Join(dir, "secret")
	secret, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		if err := createSecret(name); err != nil {
			return nil, err
		}
		secret, err = os.ReadFile(name)
	}
	if err == nil && len(secret) != secretSize {
		return nil, fmt.Errorf("%s is damaged: remove it", name)
	}
	return secret, err
}

// createSecret creates the file atomically, unless another executor is faster.
func createSecret(name string) error {
	f, err := os.CreateTemp(filepath.Dir(name), "secret-") // with mode 0600
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	secret := make([]byte, secretSize)
	rand.Read(secret)
	_, err = f.Write(secret)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Link(f.Name(), name); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}
