package cli

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/cli/contexts"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/signin"
)

// tokenFile returns the path of the user's saved token, or "" without a home directory.
func (a *app) tokenFile() string {
	dir := getenv(a.Environ, "XDG_CONFIG_HOME")
	if home := getenv(a.Environ, "HOME"); dir == "" && home != "" {
		dir = filepath.Join(home, ".config")
	}
	if dir == "" {
		return ""
	}
	return filepath.Join(dir, "perigee", "token")
}

// credentials returns the token from --token or PERIGEE_TOKEN, or "". The client reads PERIGEE_TOKEN_FILE itself.
func (a *app) credentials() (string, error) {
	return parseToken(cmp.Or(a.token, getenv(a.Environ, "PERIGEE_TOKEN")), "the token")
}

// orTokenFile returns token, or if that is "", the current content of the file in PERIGEE_TOKEN_FILE.
func (a *app) orTokenFile(token string) (string, error) {
	path := getenv(a.Environ, api.TokenFileVariable)
	if token != "" || path == "" {
		return token, nil
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("read the token: %w", err)
	}
	return parseToken(string(text), path)
}

func (a *app) readToken() (string, error) {
	path := a.tokenFile()
	if path == "" {
		return "", nil
	}
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("read the token: %w", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return "", fmt.Errorf("read the token: %w", err)
	}
	if mode := info.Mode().Perm(); mode&0o077 != 0 {
		return "", &exit.Error{Code: exit.Invalid, Err: fmt.Errorf(
			"%s is readable by other users (mode %04o), so its token is not used: chmod 600 the file, "+
				"and revoke the token with `perigee token remove` if they may have read it", path, mode)}
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("read the token: %w", err)
	}
	if text, err = strict.ToUTF8(text); err != nil { // some Windows programs write UTF-16
		return "", &exit.Error{Code: exit.Invalid, Err: fmt.Errorf("%s %w", path, err)}
	}
	return parseToken(string(text), path)
}

func (a *app) caFile() string { return cmp.Or(a.ca, getenv(a.Environ, "PERIGEE_CA")) }

// rereadCA is like readCA, but returns "" after an error, and for a pipe, which can be read only once.
func (a *app) rereadCA() string {
	if info, err := os.Stat(a.caFile()); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	ca, _ := a.readCA()
	return ca
}

// readCA returns the certificates of --ca or PERIGEE_CA in PEM format, or "".
func (a *app) readCA() (string, error) {
	path := a.caFile()
	if path == "" {
		return "", nil
	}
	pem, err := os.ReadFile(path)
	if err != nil {
		return "", &exit.Error{
			Code: exit.Invalid, Err: fmt.Errorf("read the CA certificates of --ca or PERIGEE_CA: %w", err),
		}
	}
	pem = strict.ToUTF8OrRaw(pem)
	if !x509.NewCertPool().AppendCertsFromPEM(pem) {
		return "", &exit.Error{
			Code: exit.Invalid,
			Err:  fmt.Errorf("%s, from --ca or PERIGEE_CA, contains no certificate in PEM format", path),
		}
	}
	return string(pem), nil
}

// parseToken trims text and checks that it is a single word. source names its origin in the error.
func parseToken(text, source string) (string, error) {
	text = strings.TrimSpace(text)
	if strings.ContainsAny(text, " \t\r\n") {
		return "", &exit.Error{
			Code: exit.Invalid, Err: fmt.Errorf("%s is not a token: it must be one word, as it was printed", source),
		}
	}
	return text, nil
}

// saveToken saves a token in the selected cluster's context, and describes where it is. It replaces no credentials. A
// new context shares the token file, if that is free. It does not become the current one, so later commands select the
// same cluster as before.
func (a *app) saveToken(ctx context.Context, text string) (place string, err error) {
	var name string
	url, selected := a.selected.url, a.selected.context
	ca, err := a.readCA()
	if err != nil {
		return "", err
	}
	inFile, _ := a.loadFileToken(url, nil) // an unusable file has no credentials to preserve
	if selected != nil {
		name, ca = selected.Name, cmp.Or(ca, selected.CA)
	} else if inFile != nil && slices.Contains(inFile.pinned, url) {
		return "", fmt.Errorf("%s has a token for this cluster", a.tokenFile())
	}
	c, err := loginClient(newTransport(ca), url, text)
	if err != nil {
		return "", err
	}
	others := otherSchedulers(ctx, c)
	methods, err := c.Login(ctx)
	if err != nil {
		methods = new(api.Login) // the context is named after the host
	}
	err = a.contextStore().Update(ctx, func(f *contexts.File) error {
		if selected == nil && len(f.NamesAt(url)) == 0 {
			name = unusedContextName(f, defaultContextName(methods.Cluster, url))
			f.Contexts = append(f.Contexts, contexts.Context{Name: name, URL: url, CA: ca})
		}
		stored := f.Find(name)
		isSelected := stored != nil && stored.URL == url
		writesFile := isSelected && a.lacksTokenFile() && (selected == nil || stored.SharesTokenFile)
		if !isSelected || stored.IsSignedIn() && !writesFile {
			return fmt.Errorf("you have credentials for %s: `perigee login --with-token` replaces them", a.selected)
		}
		stored.Token = text
		stored.AddURLs(others...)
		stored.SharesTokenFile = writesFile
		place = "context " + name
		if writesFile {
			place += ", and is in " + a.tokenFile()
			return a.writeTokenFile(stored)
		}
		if selected == nil {
			a.warn(a.tokenFile() + " keeps the token that it has")
		}
		return nil
	})
	return place, err
}

func unusedContextName(f *contexts.File, wanted string) string {
	if !contextNamePattern().MatchString(wanted) { // an IPv6 address
		wanted = "perigee"
	}
	name := wanted
	for n := 2; f.Find(name) != nil; n++ {
		name = fmt.Sprintf("%s-%d", wanted, n)
	}
	return name
}

// otherSchedulers asks a cluster for the addresses to which its users may fail over. If it does not answer, they can
// add them later.
func otherSchedulers(ctx context.Context, c *client.Client) (urls []string) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	all, _ := c.Schedulers(ctx)
	for _, s := range all {
		url, err := parseLoginURL(s.Address)
		if err == nil && url != c.Base() && mayShareCredentials(c.Base(), url) {
			urls = append(urls, url)
		}
	}
	return urls
}

// mayShareCredentials rules out addresses that schedulers have behind a proxy: those without its TLS, and loopback
// addresses, which mean another machine here.
func mayShareCredentials(known, reported string) bool {
	return (strings.HasPrefix(reported, "https:") || !strings.HasPrefix(known, "https:")) &&
		(signin.IsLoopback(known) || !signin.IsLoopback(reported))
}
