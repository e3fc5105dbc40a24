package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/perigee-sched/perigee/cli/contexts"
)

// Scripts read, replace and delete the token that --save writes to ~/.config/perigee/token. So the context that --save
// creates shares its token with that file.

func (a *app) lacksTokenFile() bool {
	_, err := os.Lstat(a.tokenFile())
	return errors.Is(err, fs.ErrNotExist)
}

// writeTokenFile copies a context's token to the token file. It pins the token first, so that no concurrent command
// tries it on another cluster.
func (a *app) writeTokenFile(c *contexts.Context) error {
	if err := a.writePinFile(c.URLs()); err != nil {
		return err
	}
	f, err := os.OpenFile(a.tokenFile(), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, c.Token)
	return errors.Join(err, f.Close())
}

// sharedToken returns the token in the token file if that belongs to the context, or else "".
func (a *app) sharedToken(c *contexts.Context) (string, error) {
	if !c.SharesTokenFile {
		return "", nil
	}
	saved, err := a.loadFileToken(c.URL, nil)
	if saved == nil || !slices.Contains(saved.pinned, c.URL) {
		return "", err
	}
	return saved.text, nil
}

// removeSharedToken deletes the token file if it belongs to the context.
func (a *app) removeSharedToken(c *contexts.Context) error {
	token, err := a.sharedToken(c)
	c.SharesTokenFile = false
	if token == "" {
		return err
	}
	if err := os.Remove(a.tokenFile()); err != nil {
		return err
	}
	return os.Remove(a.pinFile())
}
