package ui_test

import (
	"context"
	"html"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/scheduler/auth/oidc/oidctest"
	"github.com/perigee-sched/perigee/scheduler/daemon"
)

// host is the URL at which browsers reach the scheduler.
const host = "http://perigee.test"

// site is a scheduler whose users sign in with an issuer.
type site struct {
	*testing.T
	issuer *oidctest.Issuer
	key    jose.JSONWebKey // with which the issuer signs
	config *config.Server
	ahead  atomic.Int64 // how far the scheduler's clock is ahead of the real one
	at     string       // address of the scheduler
	stop   func()
}

func newSite(t *testing.T, secret string, change ...func(*site)) *site {
	t.Helper()
	s := &site{T: t, issuer: oidctest.New(t)}
	s.key = s.issuer.Rotate("k1", oidctest.RSA(t))
	s.issuer.Register(oidctest.Client{ID: "perigee", Secret: secret, ReturnTo: host + "/ui/sign-in/return"})
	s.issuer.Advance(time.Since(s.issuer.Clock()))
	mesos, err := devcluster.Open(devcluster.Options{
		Dir: t.TempDir(), Listen: "127.0.0.1:0", Ephemeral: true, Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- mesos.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-ended })

	s.config, _, err = config.LoadServer("", nil, nil)
	require.NoError(t, err)
	s.config.API.Listen, s.config.Mesos.Master = "127.0.0.1:0", mesos.MasterAddr()
	s.config.Journal.URL = "file://" + filepath.Join(t.TempDir(), "journal")
	s.config.Executor.Path, s.config.Defaults.User, s.config.History.URL = os.Args[0], "nobody", config.NoHistory
	s.config.Access.Mode = "token"
	o := &s.config.Access.OIDC
	o.Issuer, o.Audience, o.Grants = s.issuer.URL, "perigee", "perigee-{team}-devs=deployer:{team}"
	o.ClientID, o.ClientSecret = "perigee", secret
	for _, c := range change {
		c(s)
	}
	s.start()
	t.Cleanup(func() { s.stop() })
	return s
}

// start runs the scheduler until stop is called.
func (s *site) start() {
	s.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	urls, ended := make(chan string, 1), make(chan error, 1)
	go func() {
		ended <- daemon.Run(ctx, daemon.Options{Config: s.config, Log: slog.New(slog.DiscardHandler),
			Listening: func(url string) { urls <- url },
			Now:       func() time.Time { return time.Now().Add(time.Duration(s.ahead.Load())) }})
	}()
	select {
	case at := <-urls:
		s.at = strings.TrimPrefix(at, "http://")
	case err := <-ended:
		s.Fatalf("the scheduler ended: %v", err)
	}
	s.stop = func() {
		cancel()
		if err := <-ended; err != nil {
			s.Errorf("the scheduler failed: %v", err)
		}
		s.stop = func() {}
	}
	require.Eventually(s, func() bool {
		resp, err := http.Get("http://" + s.at + "/readyz")
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	}, time.Minute, 10*time.Millisecond, "the scheduler is ready")
}

// restart restarts the scheduler, which clears its memory.
func (s *site) restart() { s.Helper(); s.stop(); s.start() }

// advance advances the clocks of the scheduler and the issuer.
func (s *site) advance(d time.Duration) { s.ahead.Add(int64(d)); s.issuer.Advance(d) }

// browser keeps cookies and follows redirects like a real one.
type browser struct {
	*site
	http.Client
	// stopAtCallback makes the browser stop before it follows the issuer's redirect back.
	stopAtCallback bool
}

// page is what a browser shows.
type page struct {
	status int
	url    string
	text   string
	markup string // text without the unescaping
	next   string // target of a redirect that was not followed
}

func (s *site) browse() *browser {
	b := &browser{site: s}
	b.Jar, _ = cookiejar.New(nil) // never fails
	b.Transport = &http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			if address == "perigee.test:80" {
				address = s.at
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		}}
	b.CheckRedirect = func(r *http.Request, _ []*http.Request) error {
		if b.stopAtCallback && r.URL.Path == "/ui/sign-in/return" {
			return http.ErrUseLastResponse
		}
		return nil
	}
	return b
}

func (b *browser) read(resp *http.Response, err error) page {
	b.Helper()
	require.NoError(b, err)
	defer resp.Body.Close()
	if strings.HasPrefix(resp.Request.URL.String(), host) {
		require.Equal(b, "no-store", resp.Header.Get("Cache-Control"))
	}
	text, err := io.ReadAll(resp.Body)
	require.NoError(b, err)
	if _, next, ok := strings.Cut(resp.Header.Get("Refresh"), "url="); ok {
		return b.open(next)
	}
	return page{
		resp.StatusCode, resp.Request.URL.String(), html.UnescapeString(string(text)), string(text),
		resp.Header.Get("Location"),
	}
}

// open opens a URL, or a path at the scheduler.
func (b *browser) open(address string) page {
	b.Helper()
	if strings.HasPrefix(address, "/") {
		address = host + address
	}
	return b.read(b.Get(address))
}

var signInLink = regexp.MustCompile(`href="([^"]+)">Sign in with ([^<]+)<`)

// signIn opens a page and clicks the link of the sign-in page that it leads to.
func (b *browser) signIn(path string) page {
	b.Helper()
	link := signInLink.FindStringSubmatch(b.open(path).text)
	require.NotNil(b, link)
	require.Equal(b, strings.TrimPrefix(b.issuer.URL, "http://"), link[2])
	return b.open(link[1])
}

func TestIssuer_SignsVisitorsIn(t *testing.T) {
	t.Parallel()
	for name, secret := range map[string]string{"public client": "", "confidential client": "a secret: 100% &c."} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, secret)
			b := s.browse()
			b.stopAtCallback = true
			response := b.signIn("/ui/jobs?team=web").next
			s.restart() // any other scheduler would do as well
			p := b.open(response)
			require.Equal(t, http.StatusOK, p.status)
			require.Equal(t, host+"/ui/jobs?team=web", p.url, p.text)
			require.Contains(t, p.text, ">ann<")

			// The ID token expires, but the visitor is still signed in at the issuer.
			s.advance(2 * time.Hour)
			b.stopAtCallback = false
			p = b.open("/ui/agents?x=1")
			require.Equal(t, host+"/ui/agents?x=1", p.url)
			require.Contains(t, p.text, ">ann<")

			// A form submitted after the session has expired is not lost.
			s.advance(2 * time.Hour)
			send := func() page {
				return b.read(b.PostForm(host+"/ui/jobs/web/devel/hello/edit", url.Values{"spec": {"kind: [service"}}))
			}
			p = send()
			require.Equal(t, http.StatusUnauthorized, p.status)
			require.Contains(t, p.text, "reload this page to send the form again")
			require.Equal(t, host+"/ui",
				b.open(regexp.MustCompile(`href="([^"]+)" target="_blank">Sign in`).FindStringSubmatch(p.text)[1]).url)
			require.Contains(t, send().text, "kind: [service")

			b.read(b.PostForm(host+"/ui/sign-out", nil))
			require.Contains(t, b.open("/ui/agents").url, "/ui/sign-in?to=", "whoever signs out is not signed in again")
		})
	}
}

func TestIssuer_TokensMayBeLong(t *testing.T) {
	t.Parallel()
	s := newSite(t, "hush")
	groups := func(n int) map[string]any {
		return map[string]any{
			"groups": append(slices.Repeat([]string{"cn=somebody,ou=groups,dc=example,dc=com"}, n), "perigee-web-devs"),
		}
	}
	b := s.browse()
	s.issuer.SetUserClaims(groups(150))
	require.Equal(t, host+"/ui/agents", b.signIn("/ui/agents").url)
	at, err := url.Parse(host)
	require.NoError(t, err)
	require.Greater(t, len(b.Jar.Cookies(at)), 1)
	for _, c := range b.Jar.Cookies(at) {
		require.LessOrEqual(t, len(c.Name)+len(c.Value), 4096, "browsers drop longer ones")
	}
	b.read(b.PostForm(host+"/ui/sign-out", nil))
	require.Empty(t, b.Jar.Cookies(at))
	random := rand.New(rand.NewPCG(1, 1))
	var incompressible []byte
	for len(incompressible) < 11_650 { // nearly the longest token that the API accepts
		first := []rune{'?', 0x80 + 64*random.Int32N(30)}[random.IntN(2)]
		incompressible = utf8.AppendRune(incompressible, first+random.Int32N(29))
	}
	s.issuer.SetUserClaims(map[string]any{"picture": string(incompressible)})
	require.Contains(t, b.signIn("/ui/agents").text, "too long for a browser's cookies")
}

func TestIssuer_ExplainsFailedSignIn(t *testing.T) {
	t.Parallel()
	s := newSite(t, "hush")
	s.issuer.Down.Store(true)
	b := s.browse()
	rejected := func(p page, reason string) {
		t.Helper()
		require.Contains(t, p.url, host+"/ui/sign-in")
		require.NotContains(t, p.url, "code=")
		require.Contains(t, p.text, reason)
		require.Contains(t, p.text, `name="token"`)
		require.Contains(t, b.open("/ui/agents").url, "/ui/sign-in?to=")
	}
	rejected(b.signIn("/ui"), "does not respond: try again later.")
	s.issuer.Down.Store(false)
	s.advance(time.Minute)

	b.stopAtCallback = true
	response := b.signIn("/ui/agents").next
	b.stopAtCallback = false
	s.issuer.Down.Store(true)
	rejected(b.open(response), "does not respond: try again later.")
	s.issuer.Down.Store(false)

	const unknown = "This browser did not begin this sign-in"
	rejected(b.open(response), unknown) // already used
	b.stopAtCallback = true
	response = b.signIn("/ui/agents").next
	b.stopAtCallback = false
	forged, err := url.Parse(response)
	require.NoError(t, err)
	q := forged.Query()
	q.Set("state", "x")
	forged.RawQuery = q.Encode()
	rejected(b.open(forged.String()), unknown)
	rejected(s.browse().open(response), unknown)

	// Someone who also has the cookie cannot use the code again.
	thief := s.browse()
	thief.Jar.SetCookies(forged, b.Jar.Cookies(forged))
	require.Equal(t, host+"/ui/agents", b.open(response).url)
	b = thief
	rejected(b.open(response), "This sign-in has expired or was used before: sign in again.")

	b.stopAtCallback = true
	response = b.signIn("/ui/agents").next
	b.stopAtCallback = false
	s.advance(11 * time.Minute)
	rejected(b.open(response), "more than 10 minutes ago")

	s.issuer.RejectSignIns("access_denied")
	rejected(b.signIn("/ui"), "you cancelled, or may not use Perigee")
	s.issuer.SetUserClaims(map[string]any{"nonce": "of another"})
	rejected(b.signIn("/ui"), "an ID token that is not valid")
	s.issuer.SetUserClaims(map[string]any{"exp": 1})
	rejected(b.signIn("/ui"), "token has expired")
	s.issuer.SetUserClaims(nil)
	s.issuer.Register(oidctest.Client{ID: "perigee", Secret: "another", ReturnTo: host + "/ui/sign-in/return"})
	rejected(b.signIn("/ui"), "an administrator must check access.oidc.client_id and access.oidc.client_secret")
	s.issuer.Register(oidctest.Client{ID: "perigee", Secret: "hush", ReturnTo: host + "/ui/sign-in/return"})
	require.Equal(t, host+"/ui", b.open("/ui/sign-in/issuer?to=https://evil.example.com/ui").url,
		"only to pages of ours")
}
