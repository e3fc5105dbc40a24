package packaging_test

import (
	"debug/buildinfo"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/docs"
)

// testContents checks the checksums, the manual, and that the SBOMs describe the packaged programs.
func testContents(t *testing.T, built string) {
	require.Equal(t, run(t, `ls "$0" | grep -v SHA256SUMS | sort`, built),
		run(t, `cd "$0" && LC_ALL=C sha256sum -c SHA256SUMS | sed 's/: OK$//' | sort`, built))
	require.Regexp(t, `perigee_client-\S+-py3-none-any\.whl`, run(t, `cat "$0"/SHA256SUMS`, built))
	root := t.TempDir()
	run(t, `dpkg-deb -x "$0"/*.deb "$1"`, built, root)
	for _, page := range docs.Pages() {
		require.FileExists(t, filepath.Join(root, "usr/share/doc/perigee/docs", page))
	}
	for _, name := range []string{"perigee", "perigee-executor"} {
		binary := filepath.Join(root, "usr/bin", name)
		text, err := os.ReadFile(filepath.Join(built, name+"-1.1.0-linux-amd64.cdx.json"))
		require.NoError(t, err)
		require.Contains(t, string(text), run(t, `sha256sum "$0" | cut -c -64`, binary))

		type component struct{ Name, Version string }
		var sbom struct{ Components []component }
		require.NoError(t, json.Unmarshal(text, &sbom))
		info, err := buildinfo.ReadFile(binary)
		require.NoError(t, err)
		want := []component{{"std", info.GoVersion}}
		for _, module := range info.Deps {
			want = append(want, component{module.Path, module.Version})
		}
		require.ElementsMatch(t, want, sbom.Components)
	}
}
