package devcluster_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/internal/testport"
)

// conformance has the program and the transcripts recorded from Apache Mesos, if available.
const conformance = "../../shared/mesos-conformance"

// atOnce is the number of concurrent scenarios, each with its own cluster. Most of the time, they wait
// for Mesos's timers.
const atOnce = 8

// TestConformance_Mesos compares the observable behavior of devcluster with that of Apache Mesos,
// scenario by scenario.
func TestConformance_Mesos(t *testing.T) {
	t.Parallel()
	dir, err := filepath.Abs(conformance)
	require.NoError(t, err)
	if _, err := os.Stat(filepath.Join(dir, "main.go")); err != nil {
		t.Skipf("the conformance program is not beside the checkout (%s), so nothing is compared with Mesos", dir)
	}
	program := buildConformance(t, dir)

	type result struct {
		out string
		err error
	}
	names := scenarios(t, dir)
	if os.Geteuid() != 0 {
		left := append([]string{"no-image"}, ofImages...)
		t.Log("only root can run images, mount volumes and switch users, so these scenarios are left out:", left)
		names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(left, name) })
	}
	results := map[string]chan result{}
	for _, name := range names {
		results[name] = make(chan result, 1)
	}
	slots := make(chan struct{}, atOnce)
	for _, name := range names {
		work := t.TempDir()
		go func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			out, err := runScenario(t, program, dir, work, name)
			results[name] <- result{out, err}
		}()
	}
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			r := <-results[name]
			if r.err != nil { // perhaps only late, beside the others: scenarios measure Mesos's timers
				t.Logf("again, alone: %s", r.out)
				r.out, r.err = runScenario(t, program, dir, t.TempDir(), name)
			}
			require.NoError(t, r.err, r.out)
			require.Contains(t, r.out, "1 passed, 0 failed", "the scenario must not be skipped")
		})
	}
}

// ofImages are the scenarios of an agent that runs images.
var ofImages = []string{"volume", "image-pull", "image-executor"}

// buildConformance returns the program. It must not need libraries, because it also runs in images.
func buildConformance(t *testing.T, dir string) string {
	// The program takes it for granted that nothing listens on port 1. A port of this test makes sure.
	closed, changed, replace := testport.Closed(t), t.TempDir(), map[string]string{}
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	require.NoError(t, err)
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		replace[file] = filepath.Join(changed, filepath.Base(file))
		source = bytes.ReplaceAll(source, []byte("127.0.0.1:1/"), []byte(closed+"/"))
		require.NoError(t, os.WriteFile(replace[file], source, 0o600))
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	require.NoError(t, err)
	list := filepath.Join(changed, "overlay.json")
	require.NoError(t, os.WriteFile(list, overlay, 0o600))

	program := filepath.Join(t.TempDir(), "conformance")
	build := exec.Command("go", "build", "-trimpath", "-overlay", list, "-o", program, ".")
	build.Dir, build.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	out, err := build.CombinedOutput()
	require.NoError(t, err, string(out))
	return program
}

// scenarios returns the names in the program's lists, in order.
func scenarios(t *testing.T, dir string) []string {
	text, err := os.ReadFile(filepath.Join(dir, "main.go"))
	require.NoError(t, err)
	var names []string
	for _, m := range regexp.MustCompile(`(?m)^\t\{(?:name: )?"([a-z-]+)", (?:run: )?[a-zA-Z]+Scenario\},$`).FindAllStringSubmatch(string(text), -1) {
		names = append(names, m[1])
	}
	require.GreaterOrEqual(t, len(names), 33, "scenarios found in the program's source")
	return names
}

func runScenario(t *testing.T, program, dir, work, name string) (string, error) {
	opts := conformanceOptions(work)
	opts.Agents[0].Images = slices.Contains(ofImages, name)
	c := start(t, opts)
	hook := hooks(t, c)
	cmd := exec.Command(program, "-master", "http://"+c.MasterAddr(), "-master2", "http://"+c.StandbyAddr(), "-image-master", "http://"+c.MasterAddr(),
		"-golden", filepath.Join(dir, "golden"), "-run", "^"+name+"$",
		"-agent-stop", hook("stop"), "-agent-start", hook("start"), "-agent-new", hook("new"),
		"-agent-reboot", hook("reboot"), "-master-restart", hook("restart-master"))
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// hooks serves the actions that hooks trigger, and returns the hooks' commands.
func hooks(t *testing.T, c *devcluster.Cluster) func(what string) string {
	agent := c.Agents()[0]
	mux := http.NewServeMux()
	master := c.MasterAddr()
	restartMaster := func(string) error { return errors.Join(c.KillMaster(master), c.RestartMaster(master)) }
	for what, do := range map[string]func(string) error{"stop": c.StopAgent, "start": c.StartAgent, "new": c.NewAgent,
		"reboot": c.RebootAgent, "restart-master": restartMaster} {
		mux.HandleFunc("/"+what, func(w http.ResponseWriter, r *http.Request) {
			if err := do(agent); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
		})
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server := &http.Server{Handler: mux}
	served := make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	t.Cleanup(func() {
		server.Close()
		require.ErrorIs(t, <-served, http.ErrServerClosed)
	})
	self, err := os.Executable()
	require.NoError(t, err)
	return func(what string) string {
		return strings.Join([]string{"'" + self + "'", hookArgument, "http://" + l.Addr().String() + "/" + what}, " ")
	}
}
