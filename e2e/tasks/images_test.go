package tasks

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

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// imageTests cover the features that only tasks in images have.
var imageTests = []e2e.Scenario{
	{Name: "SettingsOfTheImage", Test: settingsOfTheImage},
	{Name: "WithoutShellAndUsers", Test: withoutShellAndUsers},
	{Name: "HTTPSWithoutCertificates", Test: httpsWithoutCertificates},
	{Name: "TagThatMoves", Test: tagThatMoves},
	{Name: "RegistryThatIsDown", Test: registryThatIsDown},
	{Name: "Volumes", Test: volumes},
	{Name: "RunsInOneContainer", Test: runsInOneContainer},
	{Name: "Example", Test: exampleInImage},
}

// settingsOfTheImage checks which Dockerfile settings apply, and how jobs override them.
func settingsOfTheImage(w *e2e.World) {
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
		require.Regexp(w, tc.runOutput, w.RunOutput(fmt.Sprint("paint-", i), "image: "+name+"\n"+tc.job))
	}
	r := w.CLI("deploy",
		w.JobFile("nobody",
			"job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 32MiB}\nimage: "+name+"\nuser: somebody"))
	require.Zero(w, r.Code, r.Stderr)
	r = w.CLI("run", w.JobName("nobody"), "--wait")
	require.Equal(w, 1, r.Code, r.Stderr)
	require.Contains(w, r.Stderr, `the image has no user "somebody"`)
}

func withoutShellAndUsers(w *e2e.World) {
	image := program.ImageWithCommands(w, "/bin/cat")
	image.Files, image.User = map[string]string{"/motd": "welcome\n"}, "1000"
	image.Entrypoint, image.Command = []string{"/bin/cat"}, []string{"/motd"}
	name, _ := registrytest.Start(w).Push("bare:1", image)
	require.Equal(w, "welcome\n", w.RunOutput("bare", "image: "+name))
	w.Must("deploy",
		w.JobFile("shell",
			"job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 32MiB}\ncommand: cat /motd\nimage: "+name))
	r := w.CLI("run", w.JobName("shell"), "--wait")
	require.Equal(w, 1, r.Code, r.Stderr)
	require.Contains(w, r.Stderr, "the image has no /bin/sh")
	w.Must("deploy",
		"--detach", w.JobFile("checked", "job: JOB\nkind: service\nresources: {cpus: 0.05, memory: 32MiB}\n"+
			"health: {command: {command: 'true'}}\nimage: "+name))
	w.Await(w.JobName("checked"), "the reason is reported", func() bool {
		return strings.Contains(w.Must("explain", w.JobName("checked")),
			"the image has no /bin/sh, which health.command needs")
	})
}

func httpsWithoutCertificates(w *e2e.World) {
	require.Equal(w, "True\n", w.RunOutput("https", "image: "+w.Kind.(e2e.InImage).Name+"\n"+
		`command: python3 -c "import ssl; print(ssl.create_default_context().cert_store_stats()['x509_ca'] > 50)"`))
}

// tagThatMoves pushes two images with the same tag. Each deploy runs the image that it was created with.
func tagThatMoves(w *e2e.World) {
	r, job := registrytest.Start(w), w.JobName("shop")
	push := func(version string) {
		image := program.ImageWithCommands(w, "/bin/sh", "/bin/sleep")
		image.Command = []string{"/bin/sh", "-c", "echo version $VERSION; exec sleep 1000"}
		image.Env = []string{"VERSION=" + version}
		r.Push("shop:latest", image)
	}
	runs := func(instance, version string) {
		w.Await(job, instance+" runs version "+version, func() bool {
			return w.CLI("logs", job+"/"+instance).Stdout == "version "+version+"\n"
		})
	}
	file := w.JobFile("shop",
		"job: JOB\nkind: service\nresources: {cpus: 0.05, memory: 32MiB}\nready: {after: 0s}\nimage: "+
			r.Address+"/shop:latest")
	push("1")
	w.Must("deploy", file)
	runs("0", "1")
	push("2")
	w.Must("scale", job, "2")
	runs("1", "1")

	deployed := w.CLI("deploy", file)
	require.Zero(w, deployed.Code, deployed.Stderr)
	require.Contains(w, deployed.Stdout+deployed.Stderr, "the tag now has another digest")
	runs("0", "2")
	w.Must("rollback", job, "--to", "1", "--yes")
	runs("0", "1")
}

// registryThatIsDown prevents only deploys, and tasks on agents that do not have the image.
func registryThatIsDown(w *e2e.World) {
	r, job := registrytest.Start(w), w.JobName("web")
	image := program.ImageWithCommands(w, "/bin/sh", "/bin/sleep")
	image.Command = []string{"/bin/sleep", "1000"}
	name, _ := r.Push("web:1", image)
	next, _ := r.Push("web:2", image)
	text := "job: JOB\nkind: service\nresources: {cpus: 0.05, memory: 32MiB}\nready: {after: 0s}\nimage: "
	agents, err := w.Agents(w.Ctx)
	require.NoError(w, err)
	w.Must("deploy", w.JobFile("stays", text+name+"\nconstraints: ['host = "+agents[0].Host+"']"))
	r.Intercept(registrytest.HangUp)
	w.Must("restart", w.JobName("stays")+"/0") // where it ran
	w.Await(w.JobName("stays"), "it has another task", func() bool { return len(w.AllTasks(w.JobName("stays"))) == 2 })
	w.AwaitReady(w.JobName("stays"), 1)

	r.Intercept(nil)
	w.Must("deploy", w.JobFile("web", text+name))
	warmed := w.Must("image", "warm", name)
	for _, a := range agents {
		require.Contains(w, warmed, a.Host+"  ready after ")
	}

	r.Intercept(registrytest.HangUp)
	before, _ := w.LiveTasks(job)
	w.Must("restart", job+"/0")
	w.Must("scale", job, "6")
	w.AwaitReady(job, 6)
	after, _ := w.LiveTasks(job)
	require.NotEqual(w, before[0], after[0])
	rejected := w.CLI("deploy", w.JobFile("web", text+next))
	require.Equal(w, 6, rejected.Code, rejected.Stderr)
	require.Contains(w, rejected.Stderr, "nothing was changed")
	require.EqualValues(w, 1, w.GetJob(job).LatestDeploy.Number)

	r.Intercept(nil)
	w.Must("deploy", w.JobFile("web", text+next))
	missing := w.CLI("deploy", w.JobFile("web", text+r.Address+"/web:3"))
	require.Equal(w, 3, missing.Code, missing.Stderr)
	require.Contains(w, missing.Stderr, "has no image "+r.Address+"/web:3")
}

func volumes(w *e2e.World) {
	for name, mode := range map[string]os.FileMode{"models": 0o755, "shared": 0o777} {
		require.NoError(w, os.MkdirAll(e2e.VolumeDir(name), 0o755))
		require.NoError(w, os.Chmod(e2e.VolumeDir(name), mode))
	}
	require.NoError(w, os.WriteFile(filepath.Join(e2e.VolumeDir("models"), "weights"), []byte("1 2 3\n"), 0o644))
	name, _ := registrytest.Start(w).Push("learn:1", program.ImageWithCommands(w, "/bin/sh", "/bin/cat"))
	text := "image: " + name + "\nvolumes: [{host: " + e2e.VolumeDir("models") +
		", path: /scratch/models, read_only: true}, " +
		"{host: " + e2e.VolumeDir("shared") + ", path: /shared}, {path: /scratch}]\n" +
		"command: cat /scratch/models/weights; echo done >/shared/result; echo 4 >/scratch/models/weights; " +
		"echo >/scratch/file && echo /scratch/*\n"
	require.Equal(w, "1 2 3\n/scratch/file /scratch/models\n", w.RunOutput("learn", text),
		"a volume may be in another one")
	require.Contains(w, w.Must("logs", "--stderr", w.JobName("learn")), "Read-only file system")
	result, err := os.ReadFile(filepath.Join(e2e.VolumeDir("shared"), "result"))
	require.NoError(w, err)
	require.Equal(w, "done\n", string(result))

	text = "job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 32MiB}\ncommand: 'true'\nimage: " + name +
		"\nvolumes: [{path: /data, host: DIR}]\n"
	for dir, wantText := range map[string]string{
		"/etc":                  "/etc is not open to jobs of " + w.Team,
		e2e.VolumeDir("models"): e2e.VolumeDir("models") + " may only be read: set read_only: true",
	} {
		r := w.CLI("deploy", w.JobFile("data", strings.ReplaceAll(text, "DIR", dir)))
		require.Equal(w, 3, r.Code, r.Stderr)
		require.Contains(w, r.Stderr, wantText)
	}
	w.Must("deploy", w.JobFile("data", strings.ReplaceAll(text, "DIR", e2e.VolumeDir("missing"))))
	w.Must("run", w.JobName("data"))
	w.Await(w.JobName("data"), "the missing directory is named", func() bool {
		return strings.Contains(w.Must("explain", w.JobName("data")), e2e.VolumeDir("missing"))
	})
}

// Runs of a job share a container if they run on the same agent. Each has its own sandbox, /tmp and scratch space.
func runsInOneContainer(w *e2e.World) {
	job := w.JobName("tests")
	image := program.ImageWithCommands(w, "/bin/sh")
	image.User = "root"
	name, _ := registrytest.Start(w).Push("tests:1", image)
	w.Must("deploy",
		w.JobFile("tests", "job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 32MiB}\nimage: "+name+
			"\nisolation: shared\nvolumes: [{path: /scratch}]\n"+
			"command: test -e /id || echo $PERIGEE_TASK >/id; read id </id; "+
			"echo $id $(echo * /tmp/* /scratch/*); for d in . /tmp /scratch; do echo >$d/mine; done\n"))
	executors := map[string]int{}
	for range 30 {
		executor, found, _ := strings.Cut(w.Must("run", job, "--logs"), " ")
		require.NotContains(w, found, "mine")
		if executors[executor]++; executors[executor] == 2 {
			return
		}
	}
	require.Fail(w, "no two runs share a container", "%v", executors)
}

func agentsWithoutImages(w *e2e.World) {
	s, err := e2e.StartCluster(w.T, "without-images", mesostest.Options{Agents: e2e.Agents(1)}).StartScheduler(w.Ctx,
		"without-images")
	require.NoError(w, err)
	w = w.WithScheduler(s.URL)
	job := w.JobName("web")
	w.Must("deploy", "--detach", w.JobFile("web", e2e.Service))
	w.Await(job, "the reason is reported", func() bool {
		return strings.Contains(w.Must("explain", job), "must run container images")
	})
	require.Contains(w, w.Must("agent", "show", "127.0.0.1"), "--image_providers=docker")
	r := w.CLI("image", "warm", w.Kind.(e2e.InImage).Name)
	require.Equal(w, 1, r.Code, r.Stderr)
	require.Contains(w, r.Stderr, "--image_providers=docker")
}

// exampleInImage follows examples/image.yaml, with another registry.
func exampleInImage(w *e2e.World) {
	testenv.Program(w, "skopeo")
	text, err := os.ReadFile(filepath.Join(e2e.Built.Examples, "image.yaml"))
	require.NoError(w, err)
	r, dir := registrytest.Start(w), w.TempDir()
	root := strings.TrimSuffix(program.Busybox(w)["/bin/busybox"], "bin/busybox")
	example := strings.NewReplacer("localhost:5001", r.Address, "-C / ", "-C '"+root+"' ",
		"skopeo copy", "skopeo --policy '"+testenv.File(w, "/etc/containers/policy.json")+"' copy").
		Replace(string(text))
	for _, command := range regexp.MustCompile(`(?m)^#   ((?:tar|skopeo) .*)$`).FindAllStringSubmatch(example, -1) {
		c := exec.CommandContext(w.Ctx, "sh", "-c", command[1])
		c.Dir, c.Env = dir, append(os.Environ(), testenv.Path())
		output, err := c.CombinedOutput()
		require.NoError(w, err, "%s\n%s", command[1], output)
	}
	w.Must("deploy", w.JobFile("web", strings.Replace(example, "job: web/devel/image", "job: JOB", 1)))
	found, err := w.Endpoints(w.Ctx, w.JobName("web"))
	require.NoError(w, err)
	resp, err := http.Get(fmt.Sprintf("http://%s:%d", found.Endpoints[0].Host, found.Endpoints[0].Ports["http"]))
	require.NoError(w, err)
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	require.NoError(w, err)
	require.Equal(w, "hello from an image\n", string(page))
}
