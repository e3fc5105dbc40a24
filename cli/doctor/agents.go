package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/mesos"
)

// Problems with an agent, as bits of the script's exit status. No shell uses values above exitBase itself.
const (
	exitBase         = 64
	noUser           = 1
	noSHA256Sum      = 2
	archMismatch     = 4
	checksumMismatch = 8
)

// script returns a shell script that examines an agent as the user who runs tasks.
func (d *doctor) script() string {
	tests := []string{
		fmt.Sprintf("id -u '%s' || lacks=$((lacks+%d))", daemon.TaskUser(d.Config), noUser),
		fmt.Sprintf("command -v sha256sum || lacks=$((lacks+%d))", noSHA256Sum),
	}
	if d.arch != "" {
		tests = append(tests, fmt.Sprintf(`[ "$(uname -m)" = '%s' ] || lacks=$((lacks+%d))`, d.arch, archMismatch))
	}
	if _, full := d.downloadURL(); full {
		tests = append(tests, fmt.Sprintf("echo '%s  %s' | sha256sum -c - || lacks=$((lacks+%d))",
			d.sum, mesos.DownloadFile, checksumMismatch))
	}
	return "lacks=0; " + strings.Join(tests, "; ") + fmt.Sprintf("; [ $lacks = 0 ] || exit $((%d+lacks))", exitBase)
}

// downloadURL returns a URL to test whether agents can download the executor. A scheduler has a URL with a
// tiny response. From any other server, agents download the whole executor, and keep it for their first
// task.
func (d *doctor) downloadURL() (url string, full bool) {
	if d.url == "" && d.Config.Executor.URL == "" {
		return "", false
	}
	if host := d.executorHost(); host != "" {
		return host + healthPath, false
	}
	return mesos.ExecutorOptions{URL: d.Config.Executor.URL, SHA256: d.sum}.Source(), true
}

// problem is a fault of an agent, with advice. Several agents may have the same problem.
type problem struct{ message, advice string }

// checkAgents reports the results from all agents, grouped by problem.
func (d *doctor) checkAgents(context.Context) []Finding {
	if !d.Agents || d.visited == nil {
		return nil
	}
	if len(d.visited) == 0 {
		return []Finding{warning("start mesos-agent on the machines that tasks are to run on", "Mesos has no agents")}
	}
	hosts := map[problem][]string{}
	var order []problem
	busy, good := 0, 0
	for _, v := range d.visited {
		p := d.diagnose(v)
		switch {
		case v.State == 0:
			busy++
		case p == problem{}:
			good++
		default:
			if hosts[p] == nil {
				order = append(order, p)
			}
			hosts[p] = append(hosts[p], v.Host)
		}
	}
	var findings []Finding
	for _, p := range order {
		report := failed
		if p.advice == balancerAdvice {
			report = warning
		}
		findings = append(findings,
			report(p.advice, "%d of %d agents %s: %s", len(hosts[p]), len(d.visited), p.message, few(hosts[p])))
	}
	switch {
	case len(d.visited) == busy:
		return append(findings, warning("look at the agents in Mesos's web UI: they may be full, "+
			"offered to other frameworks, or reserved for other roles",
			"none of %d agents offered anything within %s, so none was checked", busy, offersTimeout))
	case busy > 0:
		findings = append(findings, passed("%d of %d agents can run tasks; %d offered nothing, and were not looked at",
			good, len(d.visited), busy))
	case good > 0:
		findings = append(findings, passed("%d of %d agents can run tasks", good, len(d.visited)))
	}
	return findings
}

// few lists the first few of many hosts.
func few(hosts []string) string {
	slices.Sort(hosts)
	return english.List(hosts, 10)
}

var containerID = lazyregexp.New(` ?'?[0-9a-f]{8}-[0-9a-f-]{27}'?`) // a container ID, which differs between agents

func (d *doctor) diagnose(v mesos.ProbeResult) problem {
	url, _ := d.downloadURL()
	url, _, _ = strings.Cut(url, "?") // the query may be a signature
	user := d.user
	switch {
	case v.State == 0, v.State == core.MesosFinished:
		return problem{}
	case v.TimedOut && v.State == core.MesosStaging:
		return problem{
			fmt.Sprintf("did not download %s within %s", url, api.Duration(d.Timeout)),
			"let agents reach it through the firewall, or correct " + d.sourceSetting(),
		}
	case v.TimedOut:
		return problem{"did not run a small task within " + api.Duration(d.Timeout).String(), "see the agents' logs"}
	case strings.Contains(v.Reason, "UNAUTHORIZED"):
		return problem{
			fmt.Sprintf("may not run tasks as user %s%s", user, d.principalSuffix()),
			"allow it in run_tasks of the masters' --acls, or correct mesos.user",
		}
	case strings.Contains(v.Download, "os::su"), strings.Contains(v.Message, "chown"),
		strings.Contains(v.Message, "user") && strings.Contains(v.Message, user):
		return problem{
			fmt.Sprintf("cannot run anything as user %s (mesos.user)", user),
			"set mesos.user to root, or create the user on every agent",
		}
	case d.executorHost() != "" && d.awaitsScheduler(v.Download):
		return problem{"were not checked, since " + url + " responds with 503", balancerAdvice}
	case v.Download != "":
		return problem{fmt.Sprintf("cannot download from %s: %s", url, v.Download), d.downloadAdvice(v.Download)}
	case strings.Contains(v.Message, "Failed to fetch"):
		return problem{"cannot download from " + url, "let agents reach it, or correct " + d.sourceSetting()}
	case v.Exit > exitBase:
		return d.problemFromBits(v.Exit - exitBase)
	}
	return problem{
		fmt.Sprintf("did not run a small task (%s, %s)", v.State, containerID().ReplaceAllString(v.Message, "")),
		"see the agents' logs",
	}
}

// problemFromBits returns the problem for the bits in a script's exit status.
func (d *doctor) problemFromBits(bits int) problem {
	var messages, advice []string
	add := func(bit int, message, fix string) {
		if bits&bit != 0 {
			messages, advice = append(messages, message), append(advice, fix)
		}
	}
	name := daemon.TaskUser(d.Config)
	add(noUser, "cannot find user "+name,
		fmt.Sprintf("create %s there, or set defaults.user to a user that exists", name))
	add(noSHA256Sum, "cannot find sha256sum", "install coreutils")
	add(archMismatch, "cannot run an executor for "+d.arch, "set executor.path to a perigee-executor built for them")
	add(checksumMismatch, "cannot use executor.url: it has another executor than executor.path",
		"put this version's perigee-executor there")
	return problem{strings.Join(messages, " and "), strings.Join(advice, "; ")}
}

// sourceSetting returns the setting that determines where agents download from.
func (d *doctor) sourceSetting() string {
	if d.Config.Executor.URL != "" {
		return "executor.url"
	}
	return "api.public_url"
}

// downloadAdvice returns advice for an error message from libcurl.
func (d *doctor) downloadAdvice(reason string) string {
	reason = strings.ToLower(reason)
	switch {
	case strings.Contains(reason, "certificate"), strings.Contains(reason, "ssl"):
		return "install your CA's certificate in the trust store of agents (update-ca-certificates)"
	case strings.Contains(reason, "resolve"), strings.Contains(reason, "no such host"):
		return "have agents resolve the name, or correct " + d.sourceSetting()
	}
	return "have agents reach it: correct " + d.sourceSetting() + " or api.listen, or let them through the firewall"
}
