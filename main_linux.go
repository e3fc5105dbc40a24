package main

import (
	"embed"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/executor"
	"github.com/perigee-sched/perigee/ui/manual"
)

// linkedFiles has the files outside docs/ that the manual links to.
//
//go:embed CHANGELOG.md CONTRIBUTING.md SECURITY.md examples examples/hello/hello/*.py vagrant/README.md vagrant/*.sh
//go:embed */DESIGN.md scheduler/*/DESIGN.md scheduler/*/*/DESIGN.md scheduler/*/*/*/DESIGN.md
//go:embed e2e/README.md devcluster/conformance/README.md
var linkedFiles embed.FS

func init() { manual.Repository = linkedFiles }

func extraCommands() []*cobra.Command { return []*cobra.Command{devcluster.Command()} }

// asOther runs the program that this process was started as, unless that is the command line.
func asOther() (code int, ok bool) {
	// Agents that downloaded this program as their executor call it by the executor's name.
	if filepath.Base(os.Args[0]) == executor.ProgramName {
		return executor.Main(), true
	}
	return devcluster.RunHidden()
}
