package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/google/renameio/v2"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/cli/contexts"
)

// fileToken is the token in ~/.config/perigee/token. That file names no cluster, so the token is pinned to the first
// one that accepts it, whose URLs are kept in token.urls.
type fileToken struct {
	app       *app
	base      http.RoundTripper
	url, text string // url is the scheduler that the command talks to

	mu         sync.Mutex
	pinned     []string // empty until a cluster has accepted the token
	isUnwanted bool     // the server needs no token, or is no scheduler
	warn       sync.Once
}

func (a *app) pinFile() string { return a.tokenFile() + ".urls" }

func (a *app) writePinFile(urls []string) error {
	return renameio.WriteFile(a.pinFile(), []byte(strings.Join(urls, "\n")+"\n"), 0o600)
}

// loadFileToken returns nil if the user has no token file.
func (a *app) loadFileToken(url string, base http.RoundTripper) (*fileToken, error) {
	text, err := a.readToken()
	if text == "" {
		return nil, err
	}
	t := &fileToken{app: a, base: base, url: url, text: text}
	lines, err := os.ReadFile(a.pinFile())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the token's URLs: %w", err)
	}
	for line := range strings.FieldsSeq(string(strict.ToUTF8OrRaw(lines))) {
		pinned, err := normalizeURL(line)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", a.pinFile(), err)
		}
		t.pinned = append(t.pinned, pinned)
	}
	return t, nil
}

// RoundTrip adds the token to requests for its own cluster.
func (t *fileToken) RoundTrip(r *http.Request) (*http.Response, error) {
	token, err := t.get(r.Context())
	if err != nil {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, err
	}
	resp, err := withToken(t.base, t.url, token).RoundTrip(r)
	if err == nil && token == "" && resp.StatusCode == http.StatusUnauthorized {
		t.warn.Do(func() {
			t.app.warn(fmt.Sprintf("%s is sent only to its own cluster: if that includes %s, add this URL to %s",
				t.app.tokenFile(), redactURL(t.url), t.app.pinFile()))
		})
	}
	return resp, err
}

// get returns the token, or "" if the scheduler must not get it.
func (t *fileToken) get(ctx context.Context) (string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var err error
	if len(t.pinned) == 0 && !t.isUnwanted {
		err = t.pin(ctx)
	}
	if !slices.Contains(t.pinned, t.url) {
		return "", err
	}
	return t.text, nil
}

// pin tries the token, but only on a scheduler that asks for one. An open cluster would accept any.
func (t *fileToken) pin(ctx context.Context) error {
	asks, err := t.isAskedFor(ctx)
	if err != nil {
		return err
	}
	t.isUnwanted = !asks
	if t.isUnwanted {
		return nil
	}
	c, err := loginClient(t.base, t.url, t.text)
	if err == nil {
		_, err = c.Caller(ctx)
	}
	if err != nil {
		return err
	}
	t.pinned = append([]string{t.url}, otherSchedulers(ctx, c)...)
	if err := t.app.writePinFile(t.pinned); err != nil {
		t.app.warn(fmt.Sprintf("cannot pin the token to its cluster: %v: write %s into %s",
			err, redactURL(t.url), t.app.pinFile()))
	}
	return nil
}

// isAskedFor reports whether the server is a scheduler that requires a token.
func (t *fileToken) isAskedFor(ctx context.Context) (bool, error) {
	methods, err := loginMethods(ctx, t.base, t.url)
	if isUnauthorized(err) { // a scheduler serves that route to everybody
		return false, nil
	}
	return err == nil && methods.TokenRequired, err
}

// withToken returns a transport that sends a token to one scheduler.
func withToken(base http.RoundTripper, url, token string) http.RoundTripper {
	return &contexts.Transport{Base: base, Context: contexts.Context{URL: url, Token: token}}
}
