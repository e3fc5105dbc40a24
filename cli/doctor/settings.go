package doctor

import (
	"context"
	"errors"
	"io/fs"
	"strings"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/daemon"
)

// ConfigFindings returns the findings for an invalid configuration.
func ConfigFindings(err error) []Finding {
	var configErr *config.Error
	if !errors.As(err, &configErr) {
		advice := "correct --config or PERIGEE_CONFIG"
		if errors.Is(err, fs.ErrPermission) {
			advice = "run this as the scheduler's user"
		}
		f := failed(advice, "%v", err)
		f.Check = "settings"
		return []Finding{f}
	}
	var findings []Finding
	for _, p := range configErr.Problems {
		f := failed("", "%s", p)
		f.Check = "settings"
		findings = append(findings, f)
	}
	return findings
}

// checkSettings reports settings that are valid but likely to cause problems.
func (d *doctor) checkSettings(context.Context) []Finding {
	c := d.Config
	var findings []Finding
	if c.API.IsLoopback() && c.API.PublicURL == "" && !isLocalMaster(c.Mesos.Master) {
		findings = append(findings,
			warning("set api.listen to an address that agents can reach, such as :7300, and api.public_url to its URL",
				"only this machine can reach api.listen %s, and agents download perigee-executor from there",
				c.API.Listen))
	}
	for _, w := range append(d.Warnings, daemon.UserWarnings(c)...) {
		message, advice, _ := strings.Cut(w, "; ")
		findings = append(findings, warning(advice, "%s", message))
	}
	if len(findings) == 0 {
		findings = append(findings, passed("valid"))
	}
	return findings
}

// isLocalMaster reports whether all hosts in mesos.master are this machine.
func isLocalMaster(master string) bool {
	master = strings.TrimPrefix(master, "zk://")
	master = master[strings.LastIndexByte(master, '@')+1:]
	hosts, _, _ := strings.Cut(master, "/")
	for _, address := range strings.Split(hosts, ",") {
		if !config.IsLoopback(strings.TrimSpace(address)) {
			return false
		}
	}
	return true
}
