package registry_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/probe"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
)

// app is an image that can be deployed.
var app = registrytest.Image{Files: map[string]string{"etc/motd": "hello\n"}, Entrypoint: []string{"/bin/app"},
	Command: []string{"serve"},
	Env:     []string{"PATH=/bin", "GREETING=a=b"}, User: "app:app", Directory: "/srv"}

func resolve(t *testing.T, c *registry.Client, image string) (string, *api.ImageConfig) {
	t.Helper()
	pinned, config, err := c.Resolve(t.Context(), &api.Spec{Job: "web/prod/site", Image: image}, nil)
	require.NoError(t, err)
	return pinned, config
}

// rejection returns why an image cannot be deployed.
func rejection(t *testing.T, c *registry.Client, image string) *registry.Error {
	t.Helper()
	_, _, err := c.Resolve(t.Context(), &api.Spec{Job: "web/prod/site", Image: image}, nil)
	var registryErr *registry.Error
	require.ErrorAs(t, err, &registryErr)
	return registryErr
}

func TestResolve_PinsATagAndReadsTheSettings(t *testing.T) {
	t.Parallel()
	r, c := registrytest.Start(t), registry.New(registry.Options{Transport: loopback{}})
	image, digest := r.Push("shop/site:1", app)
	pinned, config := resolve(t, c, image)
	require.Equal(t, image+"@"+digest, pinned)
	require.Equal(t,
		&api.ImageConfig{Entrypoint: app.Entrypoint, Command: app.Command, User: "app:app", Directory: "/srv",
			Env: map[string]string{"PATH": "/bin", "GREETING": "a=b"}}, config)

	r.TakeRequests()
	second, config := resolve(t, c, image)
	require.Equal(t, pinned, second)
	require.Equal(t, []string{"HEAD /v2/shop/site/manifests/1"}, r.TakeRequests(), "only whether the tag has moved")
	second, known := resolve(t, c, pinned)
	require.Equal(t, pinned, second)
	require.Equal(t, config, known)
	require.Empty(t, r.TakeRequests(), "a known digest")

	app := app
	app.User = "other"
	_, moved := r.Push("shop/site:1", app)
	pinned, config = resolve(t, c, image)
	require.Equal(t, image+"@"+moved, pinned)
	require.Equal(t, "other", config.User)
}

func TestResolve_ChoosesTheAgentsArchitectureFromAnIndex(t *testing.T) {
	t.Parallel()
	r := registrytest.Start(t)
	amd, arm := app, app
	amd.Architecture, arm.Architecture = "amd64", "arm64"
	image := r.PushBuilt("site:1", registrytest.Index(t, amd, arm))
	for architecture, img := range map[string]registrytest.Image{"amd64": amd, "arm64": arm} {
		digest, err := img.Build(t).Digest()
		require.NoError(t, err)
		c := registry.New(registry.Options{Transport: loopback{}, Architecture: architecture})
		pinned, _ := resolve(t, c, image)
		require.Equal(t, image+"@"+digest.String(), pinned)
		r.TakeRequests()
		resolve(t, c, pinned)
		require.Empty(t, r.TakeRequests(), "a known digest")
	}
	registryErr := rejection(t, registry.New(registry.Options{Transport: loopback{}, Architecture: "s390x"}), image)
	require.Contains(t, registryErr.Message, "is for linux/amd64, linux/arm64, and the agents are linux/s390x")
	require.Contains(t, registryErr.Message, "docker buildx build --platform linux/s390x")
}

func TestResolve_RejectsUnrunnableImages(t *testing.T) {
	t.Parallel()
	r, c := registrytest.Start(t), registry.New(registry.Options{Transport: loopback{}})
	change := func(f func(*registrytest.Image)) registrytest.Image { i := app; f(&i); return i }
	for name, tc := range map[string]struct {
		image    registrytest.Image
		wantText string
	}{
		"signal": {change(func(i *registrytest.Image) { i.StopSignal = "SIGNONE" }), "which is not a signal"},
		"other": {change(func(i *registrytest.Image) { i.Architecture = "mips" }),
			"is for linux/mips, and the agents are linux/" + runtime.GOARCH},
		"mesos": {change(func(i *registrytest.Image) { i.Env = []string{"MESOS_SANDBOX=/"} }),
			"sets the environment variable MESOS_SANDBOX"},
		"perigee": {change(func(i *registrytest.Image) { i.Env = []string{"PERIGEE_CACHE=/"} }),
			"sets the environment variable PERIGEE_CACHE"},
		"libp": {change(func(i *registrytest.Image) { i.Env = []string{"LIBPROCESS_SSL_ENABLED=1"} }),
			"sets the environment variable LIBPROCESS_SSL_ENABLED"},
		"large": {change(func(i *registrytest.Image) { i.Env = []string{"A=" + strings.Repeat("x", 70_000)} }),
			"bytes of environment variables"},
		"nocommand": {change(func(i *registrytest.Image) { i.Entrypoint, i.Command = nil, nil }),
			"write the job's command"},
	} {
		image, _ := r.Push(name+":1", tc.image)
		registryErr := rejection(t, c, image)
		require.Contains(t, registryErr.Message, tc.wantText)
		require.Contains(t, registryErr.Message, name+":1")
		require.False(t, registryErr.Down)
	}
	registryErr := rejection(t, c, r.Address+"/site:none")
	require.Equal(t, r.Address+" has no image "+r.Address+"/site:none: push it, or correct the name",
		registryErr.Message)

	packed, err := mutate.AppendLayers(app.Build(t),
		static.NewLayer([]byte("packed"), "application/vnd.oci.image.layer.v1.tar+gzip+encrypted"))
	require.NoError(t, err)
	require.Contains(t, rejection(t, c, r.PushBuilt("packed:1", packed)).Message, "which agents cannot unpack")
	chart := mutate.ConfigMediaType(registrytest.Image{OCI: true}.Build(t), "application/vnd.cncf.helm.config.v1+json")
	require.Contains(t, rejection(t, c, r.PushBuilt("chart:1", chart)).Message, "is not a container image")
	require.Contains(t, rejection(t, c, r.PushBuilt("empty:1", empty.Image)).Message, "has no files")

	image, _ := r.Push("bare:1", registrytest.Image{})
	for _, spec := range []api.Spec{{Command: "true"}, {Args: []string{"/bin/true"}}} {
		spec.Image = image
		_, _, err := c.Resolve(t.Context(), &spec, nil)
		require.NoError(t, err)
	}
}

func TestResolve_SaysWhatMesosCannotRead(t *testing.T) {
	t.Parallel()
	r, c := registrytest.Start(t), registry.New(registry.Options{Transport: loopback{}})
	oci, zstd := app, app
	oci.OCI, zstd.Zstd = true, true
	index := mutate.IndexMediaType(registrytest.Index(t, oci), "application/vnd.oci.image.index.v1+json")
	for image, want := range map[string]string{
		r.PushBuilt("oci:1", oci.Build(t)):   "has an OCI manifest",
		r.PushBuilt("index:1", index):        "has an OCI manifest",
		r.PushBuilt("zstd:1", zstd.Build(t)): "is compressed with zstd",
	} {
		_, config := resolve(t, c, image)
		require.Equal(t, want, config.NotForMesos, image)
	}
}

func TestResolve_ReadsStopSignalAndVolumes(t *testing.T) {
	t.Parallel()
	r, c := registrytest.Start(t), registry.New(registry.Options{Transport: loopback{}})
	img := app
	img.StopSignal, img.Volumes = "SIGRTMIN+3", []string{"/mnt/data/", "devel", "/devel"}
	_, config := resolve(t, c, r.PushBuilt("site:1", img.Build(t)))
	require.Equal(t, "SIGRTMIN+3", config.StopSignal)
	require.Equal(t, []string{"/devel", "/mnt/data"}, config.Volumes)
	require.NoError(t, registry.CheckVolumes(config))

	var many []string
	for i := range 51 {
		many = append(many, fmt.Sprint("/v", i))
	}
	for _, img.Volumes = range [][]string{{"/"}, {"/mnt"}, {"a/../mnt/mesos/sandbox"}, {"/proc"}, {"/a:ro"}, many} {
		image, _ := r.Push("site:1", img)
		_, config := resolve(t, c, image)
		require.Error(t, registry.CheckVolumes(config), img.Volumes)
	}
}

func TestResolve_WhileTheRegistryIsDown(t *testing.T) {
	t.Parallel()
	r := registrytest.Start(t)
	image, digest := r.Push("site:1", app)
	pinned, config := resolve(t, registry.New(registry.Options{Transport: loopback{}}), image)
	r.Intercept(registrytest.HangUp)

	c := registry.New(registry.Options{Transport: loopback{}}) // as after a restart
	registryErr := rejection(t, c, image)
	require.True(t, registryErr.Down)
	require.Contains(t, registryErr.Message, r.Address)
	require.True(t, rejection(t, c, pinned).Down)

	kept := maps.All(map[string]*api.ImageConfig{
		r.Address + "/other@" + digest: config, r.Address + "/site:0@" + digest: config,
	})
	second, known, err := c.Resolve(t.Context(), &api.Spec{Image: pinned}, kept)
	require.NoError(t, err)
	require.Equal(t, pinned, second)
	require.Equal(t, config, known)

	rejected := rejection(t, c, testport.Closed(t)+"/site:1")
	require.True(t, rejected.Down)
	require.Contains(t, rejected.Message, "connection refused")
}

func TestResolve_FromNonRegistry(t *testing.T) {
	t.Parallel()
	r, c := registrytest.Start(t), registry.New(registry.Options{Transport: loopback{}})
	respond := func(status int, kind, body string) {
		r.Intercept(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", kind)
			w.WriteHeader(status)
			fmt.Fprint(w, body)
		})
	}
	for status, down := range map[int]bool{500: true, 503: true, 429: true, 404: false, 403: false} {
		respond(status, "text/plain", "hello")
		registryErr := rejection(t, c, r.Address+"/site:1")
		require.Equal(t, down, registryErr.Down, "%d: %s", status, registryErr.Message)
		if down {
			require.Contains(t, registryErr.Message, fmt.Sprintf("its registry returned %d", status))
		}
	}
	respond(200, "application/vnd.docker.distribution.manifest.v1+json", "{}")
	require.Contains(t, rejection(t, c, r.Address+"/site:1").Message, "push it again with a current tool")
	respond(200, "text/html", "<html>")
	require.Contains(t, rejection(t, c, r.Address+"/site:1").Message, "text/html")
	respond(200, "application/vnd.docker.distribution.manifest.v2+json", "{")
	require.Contains(t, rejection(t, c, r.Address+"/site:1").Message, r.Address)
	respond(200, "application/vnd.docker.distribution.manifest.v2+json", strings.Repeat(" ", 5<<20))
	require.Contains(t, rejection(t, c, r.Address+"/site:1").Message, r.Address)
}

func TestResolve_FromARegistryWithItsOwnCA(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, server.Listener.Addr().String())
	}
	registryErr := rejection(t, registry.New(registry.Options{Transport: &http.Transport{DialContext: dial}}),
		"registry.example.com/site:1")
	require.True(t, registryErr.Down)
	require.Contains(t, registryErr.Message, "install the CA's certificate on schedulers and agents")
}

func TestResolve_TimesOut(t *testing.T) {
	t.Parallel()
	r, c := registrytest.Start(t), registry.New(registry.Options{Transport: loopback{}})
	over := make(chan struct{})
	t.Cleanup(func() { close(over) })
	r.Intercept(func(_ http.ResponseWriter, q *http.Request) {
		select {
		case <-q.Context().Done():
		case <-over:
		}
	})
	begun := time.Now()
	registryErr := rejection(t, c, r.Address+"/site:1")
	require.True(t, registryErr.Down)
	require.Contains(t, registryErr.Message, "did not respond in 4s")
	require.Less(t, time.Since(begun), 10*time.Second, "one try takes 4 s at most")
}

func TestResolve_NamesLikeDocker(t *testing.T) {
	t.Parallel()
	c := registry.New(registry.Options{Transport: loopback{}})
	digest := "sha256:" + strings.Repeat("0", 64)
	for name, whole := range map[string]string{
		"debian":                          "docker.io/library/debian",
		"debian:12":                       "docker.io/library/debian:12",
		"docker.io/grafana/grafana:11":    "docker.io/grafana/grafana:11",
		"registry.example.com/site":       "registry.example.com/site",
		"registry.example.com:5000/a/b:c": "registry.example.com:5000/a/b:c",
	} {
		kept := maps.All(map[string]*api.ImageConfig{whole + "@" + digest: {Entrypoint: []string{"/bin/app"}}})
		pinned, _, err := c.Resolve(context.Background(), &api.Spec{Image: name + "@" + digest}, kept)
		require.NoError(t, err)
		require.Equal(t, whole+"@"+digest, pinned)
	}
	require.Contains(t, rejection(t, c, "[::1]:5000/site").Message, "IPv6")
	require.Contains(t, rejection(t, c, "Site/site").Message, "not the name of an image")
}

func TestProbe(t *testing.T) {
	t.Parallel()
	r, c := registrytest.Start(t), registry.New(registry.Options{Transport: loopback{}})
	image, digest := r.Push("site:1", app)
	expect := func(digest string, outcome probe.Outcome, detail string) {
		t.Helper()
		for _, depth := range []probe.Depth{probe.Light, probe.Full} {
			require.Equal(t, probe.Result{Outcome: outcome, Detail: detail},
				c.Probe(t.Context(), image+"@"+digest, registry.Login{}, depth))
		}
	}
	expect(digest, probe.Readable, "")
	expect("sha256:"+strings.Repeat("0", 64), probe.Gone, "is gone: its registry returned 404")
	r.Intercept(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
	expect(digest, probe.Down, "cannot be checked: its registry returned 502")
	r.Intercept(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("RateLimit-Remaining", "0;w=21600") })
	expect(digest, probe.Down, "cannot be pulled: its registry's pull limit is used up")
}

// loopback is a transport that reaches only this machine.
type loopback struct{}

func (loopback) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Hostname() != "127.0.0.1" {
		return nil, fmt.Errorf("a test asks %s", r.URL.Host)
	}
	return http.DefaultTransport.RoundTrip(r)
}
