package browser

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
	"github.com/perigee-sched/perigee/internal/testsupport/gittest"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

const initCode = "0123456789abcdefghijklmnop"

var withTokens = []string{"--access-mode", "token", "--access-init-code", initCode}

// formSite is a scheduler behind an unreliable proxy, with a tab in which an admin is signed in.
type formSite struct {
	scheduler *e2e.Scheduler
	cluster   *e2e.Cluster
	admin     *client.Client
	front     *unreliableProxy
	signedIn  *chromium.Tab
	git       *gittest.Repository
	settings  string // path of the file of repositories
	scenes    int
}

func startFormSite(t *testing.T) *formSite {
	agents := e2e.Agents(2)
	for i := range agents {
		agents[i].Attributes = fmt.Sprintf("rack:r%d", i)
		agents[i].Resources = "cpus:4;mem:4096;disk:10240"
	}
	s := &formSite{cluster: e2e.StartCluster(t, "forms", mesostest.Options{Agents: agents}), git: gittest.New(t)}
	s.git.Commit("Begin", map[string]string{"pools.yaml": "pool: git/db\nslots: 1\n"})
	s.settings = filepath.Join(t.TempDir(), "repositories.yaml")
	s.configureRepository(t, s.git.URL())
	key := filepath.Join(t.TempDir(), "key")
	_, err := secrets.AddKey(key)
	require.NoError(t, err)
	s.scheduler = s.cluster.OwnScheduler(t, "forms", append([]string{"--secrets-key", key,
		"--mesos-usage-interval", "30s",
		"--repositories-file", s.settings, "--identity-issuer", "https://issuer.invalid"}, withTokens...)...)
	s.signIn(t)
	return s
}

func (s *formSite) configureRepository(t *testing.T, url string) {
	require.NoError(t, os.WriteFile(s.settings, []byte("git: {url: '"+url+"', teams: [git], every: 1h}\n"), 0o600))
}

// startSiteWithStandby returns a site whose leader can hand over.
func startSiteWithStandby(t *testing.T) *formSite {
	require.NoError(t, e2e.Shared.Open())
	zookeeper, err := zktest.Start(filepath.Join(t.TempDir(), "zookeeper"), zktest.Options{})
	testenv.Require(t, err)
	t.Cleanup(zookeeper.Close)
	flags := append([]string{"--journal-url", "zk://" + zookeeper.Address + "/perigee", "--history-url", "none"},
		withTokens...)
	s := &formSite{scheduler: e2e.Shared.OwnScheduler(t, "first", append(slices.Clone(flags), "--new-cluster")...)}
	e2e.Shared.OwnScheduler(t, "second", append(flags, "--mesos-framework-name", s.scheduler.Framework)...)
	s.signIn(t)
	return s
}

func (s *formSite) signIn(t *testing.T) {
	anonymous, err := client.New(s.scheduler.URL)
	require.NoError(t, err)
	admin, err := anonymous.InitToken(t.Context(), api.InitRequest{Code: initCode}, client.WriteOptions{})
	require.NoError(t, err)
	s.admin, err = client.New(s.scheduler.URL, client.WithToken(admin.Text))
	require.NoError(t, err)
	viewer, err := s.admin.CreateToken(t.Context(), api.TokenRequest{Team: "*", Role: "viewer"}, client.WriteOptions{})
	require.NoError(t, err)
	s.front = newUnreliableProxy(t, s.scheduler.URL, viewer.Text)
	s.signedIn = chromium.NewTab(t, s.front.URL)
	s.signedIn.Open("/ui/sign-in")
	s.signedIn.Fill("token", admin.Text)
	s.signedIn.Do("sign in", chromedp.Submit("main form"))
	s.signedIn.AwaitText("Jobs")
}

// unreliableProxy is between the browser and a scheduler.
type unreliableProxy struct {
	*httptest.Server
	next          http.Handler
	viewerCookies []*http.Cookie
	// withoutRole sends requests in a viewer's session, as if the user had lost their role.
	withoutRole atomic.Bool
	loss        atomic.Pointer[lostResponse]
}

type lostResponse struct {
	requests  atomic.Int32
	processed chan struct{}
	release   chan struct{}
}

func newUnreliableProxy(t *testing.T, scheduler, viewerToken string) *unreliableProxy {
	target, err := url.Parse(scheduler)
	require.NoError(t, err)
	p := &unreliableProxy{next: httputil.NewSingleHostReverseProxy(target)}
	noRedirects := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse
	}}
	resp, err := noRedirects.PostForm(scheduler+"/ui/sign-in", url.Values{"token": {viewerToken}})
	require.NoError(t, err)
	resp.Body.Close()
	p.viewerCookies = resp.Cookies()
	p.Server = httptest.NewServer(p)
	t.Cleanup(func() {
		p.CloseClientConnections()
		p.Close()
	})
	return p
}

func (p *unreliableProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if p.withoutRole.Load() {
		r.Header.Del("Cookie")
		for _, cookie := range p.viewerCookies {
			r.AddCookie(cookie)
		}
	}
	loss := p.loss.Load()
	if loss == nil || r.Method != http.MethodPost {
		p.next.ServeHTTP(w, r)
		return
	}
	if loss.requests.Add(1) == 1 {
		p.forwardTwice(r)
		close(loss.processed)
	}
	<-loss.release
	http.Error(w, "the upstream has closed the connection", http.StatusBadGateway)
}

// forwardTwice does what a double click does in a browser without scripts.
func (p *unreliableProxy) forwardTwice(r *http.Request) {
	body, _ := io.ReadAll(r.Body) // the count of effects shows an incomplete one
	var both sync.WaitGroup
	for range 2 {
		twin := r.Clone(r.Context())
		twin.Body = io.NopCloser(bytes.NewReader(body))
		both.Go(func() { p.next.ServeHTTP(httptest.NewRecorder(), twin) })
	}
	both.Wait()
}

// loseNextResponse holds the response to the next form. lose waits until the scheduler has processed it, replaces it by
// an error, and returns the number of forms that the browser has sent.
func (p *unreliableProxy) loseNextResponse(t *testing.T) (lose func() int) {
	loss := &lostResponse{processed: make(chan struct{}), release: make(chan struct{})}
	p.loss.Store(loss)
	release := sync.OnceFunc(func() {
		p.loss.Store(nil)
		close(loss.release)
	})
	t.Cleanup(release)
	return func() int {
		<-loss.processed
		release()
		return int(loss.requests.Load())
	}
}
