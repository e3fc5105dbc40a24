package cli

import (
	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

// resourceFlags are the flags for the resources of a run.
var resourceFlags = []struct{ name, usage string }{
	{"cpus", "`number` of CPUs instead of the job's, up to its resources.max"},
	{"memory", "`size` of memory instead of the job's, such as 8GiB"},
	{"disk", "`size` of the sandbox instead of the job's"},
	{"gpus", "`number` of GPUs instead of the job's"},
}

func addResourceFlags(c *cobra.Command) {
	for _, f := range resourceFlags {
		c.Flags().String(f.name, "", f.usage)
	}
}

// parseResourceFlags returns the resources that a command's flags request, nil if there are none.
func parseResourceFlags(c *cobra.Command) (*api.RunResources, error) {
	var own api.RunResources
	for _, f := range resourceFlags {
		if flag := c.Flags().Lookup(f.name); flag.Changed {
			if err := own.Set(f.name, flag.Value.String()); err != nil {
				return nil, exit.Usagef("--%s: %v", f.name, err)
			}
		}
	}
	return own.Or(nil), nil
}
