package build

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestVersion_HoweverItWasBuilt(t *testing.T) {
	t.Parallel()
	checkout := []debug.BuildSetting{
		{Key: "vcs.revision", Value: "e7eb658f00"}, {Key: "vcs.time", Value: "2026-11-01T10:00:00Z"},
	}
	for name, c := range map[string]struct {
		module   string
		settings []debug.BuildSetting
		linked   [3]string
		want     [3]string
	}{
		"make": {"(devel)", checkout, [3]string{"v1.2.0", "abc", "2026-12-01T00:00:00Z"},
			[3]string{"v1.2.0", "abc", "2026-12-01T00:00:00Z"}},
		"go build in a checkout": {"(devel)", checkout, [3]string{"v0.0.0-dev"},
			[3]string{"v0.0.0-dev", "e7eb658f00", "2026-11-01T10:00:00Z"}},
		"go install of a release": {"v1.2.0", nil, [3]string{"v0.0.0-dev"}, [3]string{"v1.2.0"}},
		"go install of a commit": {"v0.0.0-20261101100000-e7eb658f0011", nil, [3]string{"v0.0.0-dev"},
			[3]string{"v0.0.0-20261101100000-e7eb658f0011", "e7eb658f0011", "2026-11-01T10:00:00Z"}},
		"without version control": {"(devel)", nil, [3]string{"v0.0.0-dev"}, [3]string{"v0.0.0-dev"}},
		"go install after release": {"v1.2.1-0.20261101100000-e7eb658f0011", nil, [3]string{"v0.0.0-dev"},
			[3]string{"v1.2.1-0.20261101100000-e7eb658f0011", "e7eb658f0011", "2026-11-01T10:00:00Z"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			version, commit, date := resolveVersion(&debug.BuildInfo{Main: debug.Module{Version: c.module},
				Settings: c.settings}, c.linked[0], c.linked[1], c.linked[2])
			require.Equal(t, c.want, [3]string{version, commit, date})
		})
	}
}

func TestVersion_InAProgramThatUsesTheClient(t *testing.T) {
	t.Parallel()
	info := &debug.BuildInfo{Main: debug.Module{Version: "v9.0.0"},
		Deps: []*debug.Module{{Path: modulePath, Version: "v1.2.0"}}}
	version, _, _ := resolveVersion(info, unknownVersion, "", "")
	require.Equal(t, "v1.2.0", version)
}
