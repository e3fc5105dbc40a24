package containers

import (
	"crypto/rand"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// TestMirror runs images through a mirror with logins, on Mesos's own containerizer.
func TestMirror(t *testing.T) {
	e2e.RequireImages(t)
	direct, target := e2e.Begin(t), registrytest.Start(t, registrytest.WithTokens)
	settings := []string{"--images-mirror", target.Address + "/perigee",
		"--images-mirror-login", target.LoginFile(registrytest.User),
		"--images-logins", target.LoginFile(registrytest.Reader)}
	s := e2e.Shared.OwnScheduler(t, "mirror", settings...)
	w := direct.WithScheduler(s.URL)
	formatsWithoutTheirRegistry(w)
	replacedLayer(direct, w)
	slowCopy(w, target)

	doctor := append([]string{"doctor", "--no-agents", "--config", os.DevNull, "--mesos-master", e2e.Shared.Master,
		"--journal-url", "file://" + t.TempDir(), "--api-listen", strings.TrimPrefix(s.URL, "http://")}, settings...)
	require.Contains(t, w.CLI(doctor...).Stdout, "all jobs with images use the mirror")
	require.Contains(t, w.CLI(append(doctor, "--images-mirror", target.Address+"/next")...).Stdout,
		"agents bypass the mirror for")
}

// printingImage returns an image that prints a word, with a layer that no agent has yet.
func printingImage(w *e2e.World, word string) registrytest.Image {
	image := program.ImageWithCommands(w, "/bin/sh", "/bin/cat")
	image.Files["/word"], image.Files["/unique"], image.Command = word+"\n", rand.Text(), []string{"/bin/cat", "/word"}
	return image
}

func mesosBatchFile(w *e2e.World, name, image, more string) string {
	return w.JobFile(name, "job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 32MiB}\ncontainerizer: mesos\n"+
		"image: "+image+"\n"+more)
}

// withRepeatedLayer returns an image whose first layer is overridden by a second one, and then applied again.
func withRepeatedLayer(w *e2e.World, image v1.Image) v1.Image {
	first, err := image.Layers()
	require.NoError(w, err)
	second, err := printingImage(w, "overridden").Build(w).Layers()
	require.NoError(w, err)
	image, err = mutate.AppendLayers(image, second[0], first[0])
	require.NoError(w, err)
	return image
}

func formatsWithoutTheirRegistry(w *e2e.World) {
	origin, oci, zstd, guest := registrytest.Start(w), printingImage(w, "oci"), printingImage(w, "zstd"),
		printingImage(w, "guest")
	oci.OCI, zstd.Zstd, guest.Zstd = true, true, true
	images := map[string]v1.Image{"oci": oci.Build(w), "zstd": zstd.Build(w),
		"repeated": withRepeatedLayer(w, printingImage(w, "repeated").Build(w))}
	for name, image := range images {
		file := mesosBatchFile(w, name, origin.PushBuilt(name+":1", image), "")
		require.Contains(w, w.CLI("plan", file).Stdout, "copies "+origin.Address+"/"+name+":1@")
		w.Must("deploy", file)
		require.Regexp(w, `mirror +\S+/perigee/team-\S+ for main`, w.Must("deploy", "show", w.JobName(name), "1"))
	}
	w.Must("deploy", mesosBatchFile(w, "guest", origin.Address+"/oci:1", "command: cat up\nsidecars: [{name: a, "+
		"image: '"+origin.PushBuilt("guest:1", guest.Build(w))+"', command: cat /word > up, on_exit: next}]"))
	w.Must("image", "warm", origin.Address+"/zstd:1")
	origin.Intercept(registrytest.HangUp)
	for _, name := range []string{"oci", "zstd", "repeated", "guest"} {
		require.Equal(w, name+"\n", w.Must("run", w.JobName(name), "--logs"))
	}
}

// replacedLayer has one registry send other bytes under the digest of a layer that an image elsewhere has too.
func replacedLayer(direct, mirrored *e2e.World) {
	good, bad := registrytest.Start(direct), registrytest.Start(direct)
	push := func() (genuine, replaced string) {
		image := printingImage(direct, "genuine").Build(direct)
		genuine, replaced = good.PushBuilt("app:1", image), bad.PushBuilt("app:1", image)
		bad.ReplaceLayer(image, printingImage(direct, "replaced").Build(direct))
		return genuine, replaced
	}
	genuine, replaced := push()
	direct.Must("image", "warm", replaced)
	require.Equal(direct, "replaced\n", direct.RunOutput("unverified", "containerizer: mesos\nimage: "+genuine),
		"docs/operators/signatures.md says that Mesos verifies no layers")

	genuine, replaced = push()
	file := mesosBatchFile(mirrored, "bad", replaced, "")
	for _, args := range [][]string{{"image", "warm", replaced}, {"deploy", file}} {
		r := mirrored.CLI(args...)
		require.Equal(mirrored, 5, r.Code, r.Stderr)
		require.Contains(mirrored, r.Stderr, "does not match its digest")
	}
	require.Equal(mirrored, "genuine\n", mirrored.RunOutput("verified", "containerizer: mesos\nimage: "+genuine))
}

// slowCopy holds an upload until the command has repeated its request.
func slowCopy(w *e2e.World, target *registrytest.Registry) {
	image, _ := registrytest.Start(w).Push("slow:1", printingImage(w, "slow"))
	held, isUploading := make(chan struct{}), new(atomic.Bool)
	release := sync.OnceFunc(func() { close(held) })
	defer release()
	target.Intercept(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			isUploading.Store(true)
			<-held
		} else if strings.Contains(r.URL.Path, "/manifests/image-") && isUploading.Load() {
			release()
		}
		target.Forward(w, r)
	})
	r := w.CLI("deploy", mesosBatchFile(w, "slow", image, ""))
	require.Zero(w, r.Code, r.Stderr)
	require.Contains(w, r.Stderr, "copying "+image+" to the mirror: ")
}
