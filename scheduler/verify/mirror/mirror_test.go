package mirror

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/probe"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
)

const shop = "shop/prod/site"

// open returns a Mirror as after a restart of the scheduler. The users may be "".
func open(t *testing.T, r *registrytest.Registry, pusher, puller string) *Mirror {
	m := New(Options{Prefix: r.Address + "/perigee", Images: registry.New(registry.Options{}), Wait: time.Minute,
		Log:       slog.New(slog.DiscardHandler),
		PushLogin: func() registry.Login { return registry.ParseLogin(pusher + ":" + registrytest.Password) },
		PullLogin: func(string) registry.Login { return registry.ParseLogin(puller + ":" + registrytest.Password) }})
	t.Cleanup(m.Close)
	return m
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// randomImage returns an OCI image with one layer that spans several buffers.
func randomImage(t *testing.T, zstd bool) v1.Image {
	content := make([]byte, 3*bufferBytes)
	rand.Read(content)
	return registrytest.Image{Files: map[string]string{"data": string(content)}, OCI: true, Zstd: zstd}.Build(t)
}

// stack returns an image with the layers of several.
func stack(base v1.Image, others ...v1.Image) v1.Image {
	for _, other := range others {
		base = must(mutate.AppendLayers(base, must(other.Layers())...))
	}
	return base
}

func push(r *registrytest.Registry, repository string, image v1.Image) Image {
	return Image{shop, r.PushBuilt(repository+":1", image) + "@" + must(image.Digest()).String()}
}

// downloads counts the downloads of an image's first layer among requests.
func downloads(requests []string, image v1.Image) int {
	return strings.Count(strings.Join(requests, " "), must(image.Manifest()).Layers[0].Digest.Hex)
}

// requireCopy copies an image, and requires that an independent client finds the result intact.
func requireCopy(t *testing.T, m *Mirror, image Image) *v1.Manifest {
	t.Helper()
	names, err := m.Copy(t.Context(), []Image{image})
	require.NoError(t, err)
	copied := must(remote.Image(must(name.ParseReference(names[image]))))
	for i, l := range must(copied.Layers()) {
		require.Equal(t, must(copied.ConfigFile()).RootFS.DiffIDs[i],
			digestOf(must(io.ReadAll(must(l.Uncompressed())))))
	}
	require.Equal(t, names[image], must(m.Find(t.Context(), image)))
	return must(copied.Manifest())
}

func requireFailure(t *testing.T, m *Mirror, image Image, want string) {
	t.Helper()
	_, err := m.Copy(t.Context(), []Image{image})
	require.ErrorContains(t, err, want)
	require.NotContains(t, err.Error(), registrytest.Password)
}

func TestCopy_WritesWhatMesosReads(t *testing.T) {
	t.Parallel()
	origin, target := registrytest.Start(t), registrytest.Start(t)
	gzipped, empty := randomImage(t, false), static.NewLayer(make([]byte, 1024), types.OCIUncompressedLayer)
	built := must(mutate.AppendLayers(stack(gzipped, randomImage(t, true), gzipped), empty, empty))
	m, image := open(t, target, "", ""), push(origin, "site", built)
	require.Empty(t, api.ImageDigest(must(m.Find(t.Context(), image))))

	got, original := requireCopy(t, m, image), must(built.Manifest())
	require.Equal(t, types.DockerManifestSchema2, got.MediaType)
	require.Equal(t, original.Config.Digest, got.Config.Digest)
	require.Equal(t, original.Layers[0].Digest, got.Layers[0].Digest)
	require.NotEqual(t, got.Layers[0].Digest, got.Layers[2].Digest, "Mesos would skip the repeated layer")
	require.Equal(t, got.Layers[3].Digest, got.Layers[4].Digest)
	target.CollectGarbage()
	require.Equal(t, probe.Readable,
		m.Images.Probe(t.Context(), must(m.Find(t.Context(), image)), m.PushLogin(), probe.Full).Outcome)
	for _, l := range got.Layers {
		require.Equal(t, types.DockerLayer, l.MediaType)
		require.True(t, bytes.HasPrefix(must(os.ReadFile(target.BlobFile(l.Digest))), gzipMagic))
	}
}

func TestCopy_ReadsEachLayerOnce(t *testing.T) {
	t.Parallel()
	origin, target := registrytest.Start(t), registrytest.Start(t)
	gzipped, zstd := randomImage(t, false), randomImage(t, true)
	var images []Image
	for i := range 4 {
		images = append(images, push(origin, fmt.Sprint("site", i), stack(gzipped, zstd, randomImage(t, false))))
	}
	must(open(t, target, "", "").Copy(t.Context(), images[:3]))
	target.CollectGarbage()
	restarted := open(t, target, "", "")
	requireCopy(t, restarted, images[3])
	requests := origin.TakeRequests()
	require.Equal(t, 1, downloads(requests, gzipped))
	require.Equal(t, 1, downloads(requests, zstd))

	require.NoError(t, os.Remove(target.LayerFile(gzipped)))
	requireCopy(t, restarted, images[3])
	require.Equal(t, 1, downloads(origin.TakeRequests(), gzipped), "its receipt alone does not count")
}

func TestCopy_StoresNothingThatDoesNotMatchItsDigest(t *testing.T) {
	t.Parallel()
	origin, target := registrytest.Start(t), registrytest.Start(t)
	m := open(t, target, "", "")
	for _, zstd := range []bool{false, true} {
		built := randomImage(t, zstd)
		image := push(origin, "site", built)
		origin.ReplaceLayer(built, randomImage(t, zstd))
		requireFailure(t, m, image, must(built.Manifest()).Layers[0].Digest.Hex+" does not match its digest")
		require.NoError(t, os.WriteFile(origin.BlobFile(must(built.ConfigName())), []byte("{}"), 0o600))
		requireFailure(t, m, image, "its configuration does not match")
		require.NoError(t,
			os.WriteFile(origin.BlobFile(must(built.Digest())), must(randomImage(t, zstd).RawManifest()), 0o600))
		requireFailure(t, m, image, "its manifest does not match")
	}
	require.NotContains(t, strings.Join(target.TakeRequests(), " "), "PUT")
}

func TestCopy_GivesATeamOnlyLayersThatItsRegistryDelivers(t *testing.T) {
	t.Parallel()
	origin, target := registrytest.Start(t), registrytest.Start(t)
	m, private := open(t, target, "", ""), randomImage(t, false)
	image := push(origin, "site", private)
	requireCopy(t, m, image)
	require.NoError(t, os.Remove(origin.LayerFile(private))) // only the manifest still lists it
	for _, image.Job = range []string{"bank/prod/site", "shop-/prod/site", ""} {
		requireFailure(t, m, image, "a layer of it is gone")
		require.Empty(t, api.ImageDigest(must(m.Find(t.Context(), image))))
	}
}

func TestCopy_ExplainsFailuresOfTheMirror(t *testing.T) {
	t.Parallel()
	image := push(registrytest.Start(t), "site", randomImage(t, false))
	requireFailure(t, open(t, registrytest.Start(t, registrytest.WithReadOnly), "", ""), image, "it is read-only")

	target := registrytest.Start(t)
	m := open(t, target, "", "")
	target.LimitFileSize(3 * bufferBytes)
	requireFailure(t, m, image, "may be full")
	target.LimitFileSize(math.MaxUint64)
	target.Intercept(registrytest.HangUp)
	requireFailure(t, m, image, "the mirror "+m.Prefix+" cannot be queried")
	target.Intercept(nil)
	require.Empty(t, api.ImageDigest(must(m.Find(t.Context(), image))))
	requireCopy(t, m, image)
}

func TestCopy_WithLogins(t *testing.T) {
	t.Parallel()
	const writer, reader = registrytest.User, registrytest.Reader
	image := push(registrytest.Start(t), "site", randomImage(t, false))
	target := registrytest.Start(t, registrytest.WithTokens)
	requireFailure(t, open(t, target, "stranger", reader), image, "rejects the scheduler's login")
	requireFailure(t, open(t, target, reader, ""), image, "one that may push")
	requireFailure(t, open(t, target, writer, "stranger"), image, "401 for the agents' login")
	must(open(t, registrytest.Start(t, registrytest.WithLogin), writer, "").Copy(t.Context(), []Image{image}))

	m := open(t, target, writer, reader)
	copied := must(m.Copy(t.Context(), []Image{image}))[image]
	require.Equal(t, m.PullLogin(shop).DockerConfig(copied), m.DockerConfig(shop, copied))
	require.Nil(t, m.DockerConfig(shop, image.Name))
	m = open(t, target, writer, writer)
	requireFailure(t, m, image, "agents would get the login that writes")
	require.Nil(t, m.DockerConfig(shop, copied))
}

func TestCopy_RepeatsABrokenDownload(t *testing.T) {
	t.Parallel()
	origin, built := registrytest.Start(t), randomImage(t, true)
	image, half := push(origin, "site", built), must(os.ReadFile(origin.LayerFile(built)))[:2*bufferBytes]
	var attempts atomic.Int32
	origin.Intercept(func(w http.ResponseWriter, r *http.Request) {
		if downloads([]string{r.URL.Path}, built) == 1 && attempts.Add(1) <= maxAttempts+1 {
			_, _ = w.Write(half)
			registrytest.HangUp(w, r)
		}
		origin.Forward(w, r)
	})
	m := open(t, registrytest.Start(t), "", "")
	requireFailure(t, m, image, "its registry cannot be queried: unexpected EOF")
	requireCopy(t, m, image)
}

func TestCopy_RepeatsADamagedUpload(t *testing.T) {
	t.Parallel()
	image, target := push(registrytest.Start(t), "site", randomImage(t, false)), registrytest.Start(t)
	var damaged atomic.Bool
	target.Intercept(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPatch && damaged.CompareAndSwap(false, true) {
			r.Body = io.NopCloser(io.MultiReader(r.Body, strings.NewReader("x")))
		}
		target.Forward(w, r)
	})
	requireCopy(t, open(t, target, "", ""), image)
	require.True(t, damaged.Load())
}

func TestCopy_OneTeamsSlowRegistryDelaysNoOther(t *testing.T) {
	t.Parallel()
	origin, built := registrytest.Start(t), randomImage(t, false)
	for range maxStreams {
		built = stack(built, randomImage(t, false))
	}
	slow, fast := push(origin, "slow", built), push(origin, "fast", randomImage(t, false))
	stalled, config := make(chan struct{}, 100), must(built.ConfigName()).Hex
	origin.Intercept(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "slow/blobs") && !strings.HasSuffix(r.URL.Path, config) {
			stalled <- struct{}{}
			<-r.Context().Done()
		}
		origin.Forward(w, r)
	})
	var images []Image
	for i := range maxTeamTransfers + 1 {
		images = append(images, Image{shop, strings.Replace(slow.Name, "@", fmt.Sprint(i, "@"), 1)})
	}
	m := open(t, registrytest.Start(t), "", "")
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := m.Copy(gone, images)
	require.ErrorAs(t, err, new(*InProgress))
	require.Len(t, m.transfers, maxTeamTransfers)
	for range maxTeamStreams {
		<-stalled
	}
	requireCopy(t, m, Image{"bank/prod/site", fast.Name})
	require.Empty(t, stalled)
}

func TestContains(t *testing.T) {
	t.Parallel()
	m := &Mirror{Options: Options{Prefix: "r.example.com/perigee"}}
	for image, want := range map[string]bool{
		"r.example.com/perigee/team-a:x": true, "R.example.com.:0443/perigee/team-a": true,
		"r.example.com/x/../perigee//team-a": true, "r.example.com/perigee-tools/a": false,
		"r.example.com:5000/perigee/team-a": false, "nginx": false, "": false,
	} {
		require.Equal(t, want, m.Contains(image), image)
	}
}
