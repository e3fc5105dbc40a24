package mesos

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCacheFor_MountsOnlyDirectoriesThatAgentsHave(t *testing.T) {
	for cache, want := range map[string]string{
		"/var/cache/perigee": "/var/cache", "/home/ann/dev/cache": "/home/ann/dev", "/data/cache": "/",
	} {
		var d Driver
		d.o.Framework.User = "root"
		d.o.Executor = ExecutorOptions{AgentDir: "/home/ann/dev", Environment: map[string]string{cacheVariable: cache}}
		mount, _ := d.newLauncher("f").cacheFor("")
		require.Equal(t, want, mount, cache)
	}
}
