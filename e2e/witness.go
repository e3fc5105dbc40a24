package e2e

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// witness receives reports from tasks about what they do, and lets them wait at gates. It also serves
// the artifacts.
type witness struct {
	t   *testing.T
	url string

	mu      sync.Mutex
	reports []taskReport
	gates   map[string]chan struct{}
	changed chan struct{}
}

// taskReport is a task's report to the witness.
type taskReport struct {
	desc, Task       string
	PID, Parent, UID int
}

func newWitness(t *testing.T) *witness {
	t.Helper()
	w := &witness{t: t, gates: map[string]chan struct{}{}, changed: make(chan struct{})}
	mux := http.NewServeMux()
	mux.HandleFunc("/note", w.serveReport)
	mux.HandleFunc("/gate", w.serveGate)
	mux.HandleFunc("/app.pex", func(rw http.ResponseWriter, r *http.Request) { http.ServeFile(rw, r, Built.pex) })
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	w.url = "http://" + l.Addr().String()
	server := &http.Server{Handler: mux}
	served := make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	t.Cleanup(func() {
		server.Close()
		<-served
	})
	return w
}

func (w *witness) serveReport(rw http.ResponseWriter, r *http.Request) {
	var n taskReport
	var namespace string
	_, err := fmt.Sscanf(r.FormValue("text"), "%s %s pid=%d parent=%d uid=%d namespace=%s",
		&n.desc, &n.Task, &n.PID, &n.Parent, &n.UID, &namespace)
	if own, _ := os.Readlink("/proc/self/ns/pid"); err == nil && namespace != own {
		err = n.translatePIDs(namespace)
	}
	if err != nil {
		http.Error(rw, err.Error(), http.StatusBadRequest)
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reports = append(w.reports, n)
	close(w.changed)
	w.changed = make(chan struct{})
}

var processIDs = regexp.MustCompile(`(?s)\nPid:\t(\d+)\nPPid:\t(\d+)\n.*\nNSpid:[\t\d]*\t(\d+)\n`)

// translatePIDs replaces the IDs from a container's PID namespace with those that tests can signal.
func (n *taskReport) translatePIDs(namespace string) error {
	processes, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range processes {
		if link, _ := os.Readlink(dir + "/ns/pid"); link != namespace {
			continue
		}
		status, _ := os.ReadFile(dir + "/status")
		if ids := processIDs.FindStringSubmatch(string(status)); ids != nil && ids[3] == strconv.Itoa(n.PID) {
			_, err := fmt.Sscan(ids[1]+" "+ids[2], &n.PID, &n.Parent)
			return err
		}
	}
	return fmt.Errorf("no process %d in %s", n.PID, namespace)
}

func (w *witness) gate(name string) chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.gates[name] == nil {
		w.gates[name] = make(chan struct{})
	}
	return w.gates[name]
}

// Open opens a gate for all tasks, including those that reach it later.
func (w *witness) Open(name string) { close(w.gate(name)) }

func (w *witness) serveGate(rw http.ResponseWriter, r *http.Request) {
	select {
	case <-w.gate(r.FormValue("name")):
	case <-r.Context().Done():
	}
}

// ReportsOf returns the reports of one kind in order of arrival.
func (w *witness) ReportsOf(desc string) []taskReport {
	w.mu.Lock()
	defer w.mu.Unlock()
	var found []taskReport
	for _, n := range w.reports {
		if n.desc == desc {
			found = append(found, n)
		}
	}
	return found
}

// Await waits for n reports of a kind, and returns them.
func (w *witness) Await(desc string, n int) []taskReport {
	w.t.Helper()
	over := time.After(Timeout)
	for {
		w.mu.Lock()
		changed := w.changed
		w.mu.Unlock()
		if found := w.ReportsOf(desc); len(found) >= n {
			return found
		}
		select {
		case <-changed:
		case <-over:
			require.FailNow(w.t, "tasks are too slow", "%d of %d told %q", len(w.ReportsOf(desc)), n, desc)
		}
	}
}

// MinRunning returns the lowest number of running servers since there were that many.
func (w *witness) MinRunning(since int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	up, least := 0, since
	for _, n := range w.reports {
		switch n.desc {
		case "start":
			up++
			since--
		case "stop":
			up--
		}
		if since <= 0 {
			least = min(least, up)
		}
	}
	return least
}
