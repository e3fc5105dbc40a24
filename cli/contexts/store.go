// Package contexts stores the clusters that a user has signed in to, and adds their tokens to requests. Package cli
// decides which context a command uses.
package contexts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/google/renameio/v2"

	"github.com/perigee-sched/perigee/cli/signin"
	"github.com/perigee-sched/perigee/internal/lockfile"
	"github.com/perigee-sched/perigee/internal/retry"
)

// Context is a cluster with the user's credentials for it: a token, a session, or neither.
type Context struct {
	Name    string          `json:"name"`
	URL     string          `json:"url"`
	CA      string          `json:"ca,omitempty"` // certificates in PEM format; "" for the system's
	User    string          `json:"user,omitempty"`
	Token   string          `json:"token,omitempty"`
	Session *signin.Session `json:"session,omitempty"`

	// OtherURLs are further addresses of the cluster, such as its other schedulers.
	OtherURLs []string `json:"other_urls,omitempty"`
	// SharesTokenFile means that Token was also written to the user's token file, which takes precedence.
	SharesTokenFile bool `json:"shares_token_file,omitempty"`
}

func (c Context) String() string { return c.Name + " (" + c.URL + ")" }

// IsSignedIn reports whether the context has credentials, valid or not.
func (c Context) IsSignedIn() bool { return c.Token != "" || c.Session != nil }

// URLs returns all addresses that may get the credentials.
func (c Context) URLs() []string { return append([]string{c.URL}, c.OtherURLs...) }

// AddURLs adds addresses that the context does not have yet.
func (c *Context) AddURLs(urls ...string) {
	for _, url := range urls {
		if !slices.Contains(c.URLs(), url) {
			c.OtherURLs = append(c.OtherURLs, url)
		}
	}
}

// File is the content of a Store.
type File struct {
	Current  string    `json:"current,omitempty"`
	Contexts []Context `json:"contexts"`
}

// Find returns the context with a name, or nil.
func (f *File) Find(name string) *Context {
	if i := slices.IndexFunc(f.Contexts, func(c Context) bool { return c.Name == name }); i >= 0 {
		return &f.Contexts[i]
	}
	return nil
}

// NamesAt returns the names of the contexts with a URL.
func (f *File) NamesAt(url string) (names []string) {
	for _, c := range f.Contexts {
		if c.URL == url {
			names = append(names, c.Name)
		}
	}
	return names
}

// NamesFor is like NamesAt, but falls back to the signed-in contexts that have the URL among their other ones.
func (f *File) NamesFor(url string) []string {
	names := f.NamesAt(url)
	if len(names) > 0 {
		return names
	}
	for _, c := range f.Contexts {
		if c.IsSignedIn() && slices.Contains(c.OtherURLs, url) {
			names = append(names, c.Name)
		}
	}
	return names
}

// Remove removes a context. No other one becomes current, since that might be production.
func (f *File) Remove(name string) {
	f.Contexts = slices.DeleteFunc(f.Contexts, func(c Context) bool { return c.Name == name })
	if f.Current == name {
		f.Current = ""
	}
}

// Store is a private file that concurrent commands share.
type Store struct {
	Path string // "" without a home directory
}

// Load reads the file. A missing one is empty. Readers need no lock, because Update replaces the file atomically.
func (s Store) Load() (*File, error) {
	f := new(File)
	info, err := os.Stat(s.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return f, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the contexts: %w", err)
	}
	if mode := info.Mode().Perm(); mode&0o077 != 0 {
		return nil, fmt.Errorf("%s is accessible to other users (mode %04o), so it is not used: chmod 600 the file, "+
			"and revoke its tokens if they may have read it", s.Path, mode)
	}
	text, err := os.ReadFile(s.Path)
	if err != nil {
		return nil, fmt.Errorf("read the contexts: %w", err)
	}
	if err := json.Unmarshal(text, f); err != nil {
		return nil, fmt.Errorf("%s is damaged (%w): repair it, or delete it and sign in again", s.Path, err)
	}
	return f, nil
}

// Update reads, changes and writes the file under a lock. If change fails, it writes nothing.
func (s Store) Update(ctx context.Context, change func(*File) error) error {
	lock, err := s.lock(ctx)
	if err != nil {
		return fmt.Errorf("save the contexts: %w", err)
	}
	defer lock.Close()
	f, err := s.Load()
	if err != nil {
		return err
	}
	path := s.Path
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	// Before the change, which may spend a refresh token that works only once.
	out, err := renameio.NewPendingFile(path, renameio.WithTempDir(filepath.Dir(path)),
		renameio.WithPermissions(0o600), renameio.WithExistingPermissions())
	if err != nil {
		return fmt.Errorf("save the contexts: %w", err)
	}
	defer out.Cleanup()
	if err := change(f); err != nil {
		return err
	}
	text, err := json.MarshalIndent(f, "", "  ")
	if err != nil {
		return err
	}
	if _, err := out.Write(append(text, '\n')); err != nil {
		return err
	}
	return out.CloseAtomicallyReplace()
}

// lockTimeout exceeds the longest refresh of a session, during which the lock is held.
const lockTimeout = 40 * time.Second

// lock polls, because a blocking flock(2) could not be cancelled.
func (s Store) lock(ctx context.Context) (*os.File, error) {
	if s.Path == "" {
		return nil, errors.New("there is no home directory: set HOME or XDG_CONFIG_HOME")
	}
	if err := os.MkdirAll(filepath.Dir(s.Path), 0o700); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, lockTimeout,
		fmt.Errorf("another perigee command has held %s.lock for %s: end it", s.Path, lockTimeout))
	defer cancel()
	for {
		if lock, err := lockfile.Try(s.Path+".lock", syscall.LOCK_EX); lock != nil || err != nil {
			return lock, err
		}
		if retry.Sleep(ctx, 20*time.Millisecond) != nil {
			return nil, context.Cause(ctx)
		}
	}
}
