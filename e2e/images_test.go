package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// imageTests cover the features that only tasks in images have.
var imageTests = []test{
	{"SettingsOfTheImage", settingsOfTheImage},
	{"WithoutShellAndUsers", withoutShellAndUsers},
	{"HTTPSWithoutCertificates", httpsWithoutCertificates},
	{"TagThatMoves", tagThatMoves},
	{"RegistryThatIsDown", registryThatIsDown},
	{"Volumes", volumes},
	{"RunsInOneContainer", runsInOneContainer},
	{"Example", exampleInImage},
}

// runOutput deploys a batch job and returns the output of one run.
func (w *world) runOutput(name, text string) string {
	w.Helper()
	w.must("deploy", w.file(name, "job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 32MiB}\n"+text))
	return w.must("run", w.job(name), "--logs")
}

// settingsOfTheImage checks which Dockerfile settings apply, and how jobs override them.
func settingsOfTheImage(w *world) {
	image := program.ImageWithCommands(w, "/bin/sh", "/usr/bin/id")
	image.Entrypoint = []string{"/bin/sh", "-c", `echo "$* in $PWD, $COLOR, by $(id -u)"`, "sh"}
	image.Command = []string{"CMD"}
	image.Env, image.Directory = []string{"COLOR=red"}, "/srv/data"
	name, _ := registrytest.Start(w).Push("paint:1", image)
	for i, tc := range []struct{ job, runOutput string }{
		{"", "CMD in /srv/data, red, by 4321\n"},
		{"args: [on, $(PORT_HTTP), $$5]\nports: [http]", `^on \d+ \$5 in /srv/data, red, by 4321\n$`},
		{"env: {COLOR: blue}\nuser: '1234'", "CMD in /srv/data, blue, by 1234\n"},
		{`command: echo "$COLOR in $PWD"`, "red in /srv/data\n"},
	} {
		require.Regexp(w, tc.runOutput, w.runOutput(fmt.Sprint("paint-", i), "image: "+name+"\n"+tc.job))
	}
	r := w.cli("deploy",
		w.file("nobody",
			"job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 32MiB}\nimage: "+name+"\nuser: somebody"))
	require.Zero(w, r.code, r.errors)
	r = w.cli("run", w.job("nobody"), "--wait")
	require.Equal(w, 1, r.code, r.errors)
	require.Contains(w, r.errors, `the image has no user "somebody"`)
}

func withoutShellAndUsers(w *world) {
	image := program.ImageWithCommands(w, "/bin/cat")
	image.Files, image.User = map[string]string{"/motd": "welcome\n"}, "1000"
	image.Entrypoint, image.Command = []string{"/bin/cat"}, []string{"/motd"}
	name, _ := registrytest.Start(w).Push("bare:1", image)
	require.Equal(w, "welcome\n", w.runOutput("bare", "image: "+name))
	w.must("deploy",
		w.file("shell",
			"job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 32MiB}\ncommand: cat /motd\nimage: "+name))
	r := w.cli("run", w.job("shell"), "--wait")
	require.Equal(w, 1, r.code, r.errors)
	require.Contains(w, r.errors, "the image has no /bin/sh")
	w.must("deploy",
		"--detach", w.file("checked", "job: JOB\nkind: service\nresources: {cpus: 0.05, memory: 32MiB}\n"+
			"health: {command: {command: 'true'}}\nimage: "+name))
	w.await(w.job("checked"), "the reason is reported", func() bool {
		return strings.Contains(w.must("explain", w.job("checked")),
			"the image has no /bin/sh, which health.command needs")
	})
}

func httpsWithoutCertificates(w *world) {
	require.Equal(w, "True\n", w.runOutput("https", "image: "+w.kind.(inImage).name+"\n"+
		`command: python3 -c "import ssl; print(ssl.create_default_context().cert_store_stats()['x509_ca'] > 50)"`))
}

// tagThatMoves pushes two images with the same tag. Each deploy runs the image that it was created with.
func tagThatMoves(w *world) {
	r, job := registrytest.Start(w), w.job("shop")
	push := func(version string) {
		image := program.ImageWithCommands(w, "/bin/sh", "/bin/sleep")
		image.Command = []string{"/bin/sh", "-c", "echo version $VERSION; exec sleep 1000"}
		image.Env = []string{"VERSION=" + version}
		r.Push("shop:latest", image)
	}
	runs := func(instance, version string) {
		w.await(job, instance+" runs version "+version, func() bool {
			return w.cli("logs", job+"/"+instance).out == "version "+version+"\n"
		})
	}
	file := w.file("shop",
		"job: JOB\nkind: service\nresources: {cpus: 0.05, memory: 32MiB}\nready: {after: 0s}\nimage: "+
			r.Address+"/shop:latest")
	push("1")
	w.must("deploy", file)
	runs("0", "1")
	push("2")
	w.must("scale", job, "2")
	runs("1", "1")

	deployed := w.cli("deploy", file)
	require.Zero(w, deployed.code, deployed.errors)
	require.Contains(w, deployed.out+deployed.errors, "the tag now has another digest")
	runs("0", "2")
	w.must("rollback", job, "--to", "1", "--yes")
	runs("0", "1")
}

// registryThatIsDown prevents only deploys, and tasks on agents that do not have the image.
func registryThatIsDown(w *world) {
	r, job := registrytest.Start(w), w.job("web")
	image := program.ImageWithCommands(w, "/bin/sh", "/bin/sleep")
	image.Command = []string{"/bin/sleep", "1000"}
	name, _ := r.Push("web:1", image)
	next, _ := r.Push("web:2", image)
	text := "job: JOB\nkind: service\nresources: {cpus: 0.05, memory: 32MiB}\nready: {after: 0s}\nimage: "
	agents, err := w.Agents(w.ctx)
	require.NoError(w, err)
	w.must("deploy", w.file("stays", text+name+"\nconstraints: ['host = "+agents[0].Host+"']"))
	r.Intercept(registrytest.HangUp)
	w.must("restart", w.job("stays")+"/0") // where it ran
	w.await(w.job("stays"), "it has another task", func() bool { return len(w.tasks(w.job("stays"))) == 2 })
	w.awaitReady(w.job("stays"), 1)

	r.Intercept(nil)
	w.must("deploy", w.file("web", text+name))
	warmed := w.must("images", "warm", name)
	for _, a := range agents {
		require.Contains(w, warmed, a.Host+"  ready after ")
	}

	r.Intercept(registrytest.HangUp)
	before, _ := w.liveTasks(job)
	w.must("restart", job+"/0")
	w.must("scale", job, "6")
	w.awaitReady(job, 6)
	after, _ := w.liveTasks(job)
	require.NotEqual(w, before[0], after[0])
	rejected := w.cli("deploy", w.file("web", text+next))
	require.Equal(w, 6, rejected.code, rejected.errors)
	require.Contains(w, rejected.errors, "nothing was changed")
	require.EqualValues(w, 1, w.getJob(job).LatestDeploy.Number)

	r.Intercept(nil)
	w.must("deploy", w.file("web", text+next))
	missing := w.cli("deploy", w.file("web", text+r.Address+"/web:3"))
	require.Equal(w, 3, missing.code, missing.errors)
	require.Contains(w, missing.errors, "has no image "+r.Address+"/web:3")
}

// The directories of agents that jobs may have as volumes.
func volumeDir(name string) string { return filepath.Join(built.dir, "volumes", name) }

func volumes(w *world) {
	for name, mode := range map[string]os.FileMode{"models": 0o755, "shared": 0o777} {
		require.NoError(w, os.MkdirAll(volumeDir(name), 0o755))
		require.NoError(w, os.Chmod(volumeDir(name), mode))
	}
	require.NoError(w, os.WriteFile(filepath.Join(volumeDir("models"), "weights"), []byte("1 2 3\n"), 0o644))
	name, _ := registrytest.Start(w).Push("learn:1", program.ImageWithCommands(w, "/bin/sh", "/bin/cat"))
	text := "image: " + name + "\nvolumes: [{host: " + volumeDir("models") +
		", path: /scratch/models, read_only: true}, " +
		"{host: " + volumeDir("shared") + ", path: /shared}, {path: /scratch}]\n" +
		"command: cat /scratch/models/weights; echo done >/shared/result; echo 4 >/scratch/models/weights; " +
		"echo >/scratch/file && echo /scratch/*\n"
	require.Equal(w, "1 2 3\n/scratch/file /scratch/models\n", w.runOutput("learn", text),
		"a volume may be in another one")
	require.Contains(w, w.must("logs", "--stderr", w.job("learn")), "Read-only file system")
	result, err := os.ReadFile(filepath.Join(volumeDir("shared"), "result"))
	require.NoError(w, err)
	require.Equal(w, "done\n", string(result))

	text = "job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 32MiB}\ncommand: 'true'\nimage: " + name +
		"\nvolumes: [{path: /data, host: DIR}]\n"
	for dir, wantText := range map[string]string{
		"/etc":              "/etc is not open to jobs of " + w.team,
		volumeDir("models"): volumeDir("models") + " may only be read: set read_only: true",
	} {
		r := w.cli("deploy", w.file("data", strings.ReplaceAll(text, "DIR", dir)))
		require.Equal(w, 3, r.code, r.errors)
		require.Contains(w, r.errors, wantText)
	}
	w.must("deploy", w.file("data", strings.ReplaceAll(text, "DIR", volumeDir("missing"))))
	w.must("run", w.job("data"))
	w.await(w.job("data"), "the missing directory is named", func() bool {
		return strings.Contains(w.must("explain", w.job("data")), volumeDir("missing"))
	})
}

// Runs of a job share a container if they run on the same agent. Each has its own sandbox, /tmp and scratch space.
func runsInOneContainer(w *world) {
	job := w.job("tests")
	image := program.ImageWithCommands(w, "/bin/sh")
	image.User = "root"
	name, _ := registrytest.Start(w).Push("tests:1", image)
	w.must("deploy",
		w.file("tests", "job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 32MiB}\nimage: "+name+
			"\nisolation: shared\nvolumes: [{path: /scratch}]\n"+
			"command: test -e /id || echo $PERIGEE_TASK >/id; read id </id; "+
			"echo $id $(echo * /tmp/* /scratch/*); for d in . /tmp /scratch; do echo >$d/mine; done\n"))
	executors := map[string]int{}
	for range 30 {
		executor, found, _ := strings.Cut(w.must("run", job, "--logs"), " ")
		require.NotContains(w, found, "mine")
		if executors[executor]++; executors[executor] == 2 {
			return
		}
	}
	require.Fail(w, "no two runs share a container", "%v", executors)
}

func agentsWithoutImages(w *world) {
	s, err := startCluster(w.T, "without-images", mesostest.Options{Agents: agents(1)}).startScheduler(w.ctx,
		"without-images")
	require.NoError(w, err)
	w = w.withScheduler(s.url)
	job := w.job("web")
	w.must("deploy", "--detach", w.file("web", service))
	w.await(job, "the reason is reported", func() bool {
		return strings.Contains(w.must("explain", job), "must run container images")
	})
	require.Contains(w, w.must("agents", "127.0.0.1"), "--image_providers=docker")
	r := w.cli("images", "warm", w.kind.(inImage).name)
	require.Equal(w, 1, r.code, r.errors)
	require.Contains(w, r.errors, "--image_providers=docker")
}

// exampleInImage follows examples/image.yaml, with another registry.
func exampleInImage(w *world) {
	testenv.Program(w, "skopeo")
	text, err := os.ReadFile(filepath.Join(built.examples, "image.yaml"))
	require.NoError(w, err)
	r, dir := registrytest.Start(w), w.TempDir()
	root := strings.TrimSuffix(program.Busybox(w)["/bin/busybox"], "bin/busybox")
	example := strings.NewReplacer("localhost:5001", r.Address, "-C / ", "-C '"+root+"' ",
		"skopeo copy", "skopeo --policy '"+testenv.File(w, "/etc/containers/policy.json")+"' copy").
		Replace(string(text))
	for _, command := range regexp.MustCompile(`(?m)^#   ((?:tar|skopeo) .*)$`).FindAllStringSubmatch(example, -1) {
		c := exec.CommandContext(w.ctx, "sh", "-c", command[1])
		c.Dir, c.Env = dir, append(os.Environ(), testenv.Path())
		output, err := c.CombinedOutput()
		require.NoError(w, err, "%s\n%s", command[1], output)
	}
	w.must("deploy", w.file("web", strings.Replace(example, "job: web/devel/image", "job: JOB", 1)))
	found, err := w.Endpoints(w.ctx, w.job("web"))
	require.NoError(w, err)
	resp, err := http.Get(fmt.Sprintf("http://%s:%d", found.Endpoints[0].Host, found.Endpoints[0].Ports["http"]))
	require.NoError(w, err)
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	require.NoError(w, err)
	require.Equal(w, "hello from an image\n", string(page))
}
