package admit

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// messages applies one rule that reads only the policy.
func messages(rule func(*checker, *Unit) []api.ProblemField, p Policy, spec api.Spec) (all []string) {
	for _, f := range rule(&checker{policy: &p}, &Unit{Spec: &spec}) {
		all = append(all, f.Message)
	}
	return all
}

// emptyCluster has no jobs.
type emptyCluster struct{ Cluster }

func (emptyCluster) StageUser(string) *record.StageUser { return nil }
func (emptyCluster) HasJobs(string) bool                { return false }

func allowsUser(p Policy, spec *api.Spec) bool {
	return len(allowedUser(&checker{policy: &p, cluster: emptyCluster{}}, &Unit{Spec: spec})) == 0
}

func TestNextUserID(t *testing.T) {
	t.Parallel()
	p := Policy{UserIDs: IDRange{First: 100, Last: 200}, Users: []UserRule{{Users: []string{"150", "7:151"}}}}
	for name, test := range map[string]struct {
		given         []uint32
		skipped, want uint32 // want is 0 if none is left
	}{
		"first":                 {want: 100},
		"after the highest":     {given: []uint32{120, 100}, want: 121},
		"after a restore":       {given: []uint32{100}, skipped: 20, want: 121},
		"restored without any":  {skipped: 20, want: 120},
		"in another range":      {given: []uint32{50, 300}, want: 100},
		"those of the operator": {given: []uint32{149}, want: 152},
		"last":                  {given: []uint32{199}, want: 200},
		"none":                  {given: []uint32{200}},
	} {
		id, ok := p.NextUserID(slices.Values(test.given), test.skipped)
		require.Equal(t, test.want != 0, ok, name)
		if ok {
			require.Equal(t, test.want, id, name)
		}
	}
}

func TestUsers(t *testing.T) {
	t.Parallel()
	p := Policy{DefaultUser: "nobody", Users: []UserRule{
		{Jobs: "shop/prod/*", Users: []string{"shop", "2001", "backup", "2001:100", "2002:100"}},
		{Jobs: "shop/*/*", Users: []string{"{team}-{stage}"}},
	}}
	for _, test := range []struct {
		job, user, image string
		runsAs           string // "" if it is rejected
	}{
		{"shop/prod/a", "", "", "shop"},
		{"shop/prod/a", "backup", "", "backup"},
		{"shop/prod/a", "nobody", "", ""},
		{"shop/devel/a", "", "", "shop-devel"},
		{"shop/devel/a", "shop", "", ""},
		{"crm/prod/a", "", "", "nobody"},
		{"crm/prod/a", "shop", "", ""},
		{"crm/prod/a", "2001", "", ""},
		{"shop/prod/a", "", "app:1", "2001"},
		{"shop/prod/a", "2001:100", "app:1", "2001:100"},
		{"shop/prod/a", "2001:2001", "app:1", "2001:2001"},
		{"shop/prod/a", "2001:0", "app:1", ""},
		{"shop/prod/a", "2001:shop", "app:1", ""},
		{"shop/prod/a", "2002", "app:1", ""},
		{"shop/prod/a", "shop", "app:1", ""},
		{"shop/devel/a", "", "app:1", ""},
		{"crm/prod/a", "", "app:1", ""},
	} {
		spec := api.Spec{Job: test.job, Kind: api.KindBatch, User: test.user, Image: test.image}
		require.Equal(t, test.runsAs != "", allowsUser(p, &spec), "%+v", test)
		if test.runsAs != "" {
			require.Equal(t, test.runsAs, p.UserOf(&spec, "", nil).Name, "%+v", test)
		}
	}
}

func TestUsers_WithoutRules(t *testing.T) {
	t.Parallel()
	p := Policy{DefaultUser: "nobody"}
	require.True(t, allowsUser(p, &api.Spec{Job: "a/b/c", User: "anybody"}))
	require.Equal(t, "nobody", p.UserOf(&api.Spec{Job: "a/b/c"}, "", nil).Name)
	require.Empty(t, p.UserOf(&api.Spec{Job: "a/b/c", Image: "app:1"}, "", nil).Name, "the image decides")
}

func TestUsers_OfAWorkflowApplyToItsTasks(t *testing.T) {
	t.Parallel()
	p := Policy{DefaultUser: "nobody", Users: []UserRule{{Jobs: "a/prod/report", Users: []string{"etl"}}}}
	require.Equal(t, "etl", p.UserOf(&api.Spec{Job: "a/prod/report--load"}, "a/prod/report", nil).Name)
}

func TestRegistries(t *testing.T) {
	t.Parallel()
	p := Policy{Registries: []SourceRule{
		{Jobs: "*/*/*", Host: "registry.example.com", Path: "shop"},
		{Jobs: "*/*/*", Host: "docker.io", Path: "library"},
		{Jobs: "*/devel/*", Host: "localhost:5000"},
	}}
	for image, allowed := range map[string]bool{
		"registry.example.com/shop/app:1":         true,
		"registry.example.com:443/shop@sha256:00": true,
		"python:3.12":                             true,
		"index.docker.io/library/python":          true,
		"registry.example.com/shopping/app:1":     false,
		"registry.example.com:5000/shop/app":      false,
		"registry.example.com.evil.test/shop/app": false,
		"evil.test/registry.example.com/shop/app": false,
		"registry.example.com/shop/../crm/app":    false,
		"somebody/python":                         false,
		"localhost:5000/app":                      false,
	} {
		require.Equal(t, allowed, messages(allowedRegistries, p, api.Spec{Job: "shop/prod/a", Image: image}) == nil,
			image)
	}
	require.Empty(t, messages(allowedRegistries, p, api.Spec{Job: "shop/devel/a", Image: "localhost:5000/app"}))
}

func TestArtifactHosts(t *testing.T) {
	t.Parallel()
	p := Policy{ArtifactHosts: []SourceRule{
		{Jobs: "*/*/*", Host: "*.example.com"},
		{Jobs: "*/*/*", Host: "store.test", Path: "releases"},
		{Jobs: "*/*/*", Host: LocalFiles, Path: "opt/pex"},
	}}
	for uri, allowed := range map[string]bool{
		"https://a.b.example.com/x.pex":              true,
		"https://A.Example.com:443/x.pex":            true,
		"http://store.test/releases/x.pex?v=1":       true,
		"file:///opt/pex/x.pex":                      true,
		"https://example.com/x.pex":                  false,
		"https://badexample.com/x.pex":               false,
		"https://a.example.com@evil.test/x.pex":      false,
		"https://a.example.com:8443/x.pex":           false,
		"http://store.test/releases/../uploads/x":    false,
		"http://store.test/releases/%2e%2e/x":        false,
		"http://store.test/releases/%252e%252e/x":    false,
		"http://store.test/releases/..;/uploads/x":   false,
		"http://store.test/uploads/x.pex?/releases/": false,
		"http://file/opt/pex/x.pex":                  false,
		"file:///opt/pex/../../tmp/x.pex":            false,
	} {
		for _, a := range []api.Artifact{{URI: uri}, {URI: "https://a.example.com/x.pex", Signature: uri}} {
			require.Equal(t, allowed,
				messages(allowedArtifactHosts, p, api.Spec{Job: "a/b/c", Artifacts: []api.Artifact{a}}) == nil, uri)
		}
	}
}

func TestVolumes(t *testing.T) {
	t.Parallel()
	p := Policy{Volumes: []VolumeRule{{Path: "/var/lib/models", ReadOnly: true}, {Team: "shop", Path: "/srv/shop"}}}
	const notOpen = " is not open to jobs of "
	for _, test := range []struct {
		job      string
		volume   api.Volume
		wantText []string
	}{
		{"shop/prod/a", api.Volume{Path: "/scratch"}, nil},
		{"shop/prod/a", api.Volume{Host: "/var/lib/models", ReadOnly: true}, nil},
		{"shop/prod/a", api.Volume{Host: "/var/lib/models"},
			[]string{"/var/lib/models may only be read: set read_only: true"}},
		{"shop/prod/a", api.Volume{Host: "/srv/shop"}, nil},
		{"shop/prod/a", api.Volume{Host: "/srv/shop/link"},
			[]string{
				"/srv/shop/link" + notOpen +
					"shop: operators can allow it in images.volumes; allowed are /srv/shop, /var/lib/models",
			}},
		{"crm/prod/a", api.Volume{Host: "/srv/shop"},
			[]string{
				"/srv/shop" + notOpen + "crm: operators can allow it in images.volumes; allowed are /var/lib/models",
			}},
	} {
		require.Equal(t, test.wantText,
			messages(allowedVolumes, p, api.Spec{Job: test.job, Volumes: []api.Volume{test.volume}}))
	}
}
