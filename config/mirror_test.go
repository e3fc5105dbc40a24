package config_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/config"
)

func TestMirrorSettings(t *testing.T) {
	t.Parallel()
	load := func(settings ...string) error {
		_, _, err := config.LoadServer("", append(settings, "PERIGEE_ACCESS_MODE=open"), nil)
		return err
	}
	const valid, login = "PERIGEE_IMAGES_MIRROR=r.example.com:5000/a/b", "PERIGEE_IMAGES_MIRROR_LOGIN=/etc/a.json"
	require.NoError(t, load(valid, login))
	require.ErrorContains(t, load(login), "needs images.mirror")
	const insecure = "PERIGEE_IMAGES_INSECURE_REGISTRIES="
	require.NoError(t, load(valid, insecure+"registry:5000, 10.0.0.7"))
	require.ErrorContains(t, load(insecure+"http://registry:5000"), "such as registry:5000")
	require.ErrorContains(t, load(valid, insecure+"r.example.com:5000"), "the registry of images.mirror")
	require.ErrorContains(t, load(valid, login, "PERIGEE_IMAGES_LOGINS=/etc/a.json"), "a file of its own")
	for _, prefix := range []string{"r.example.com", "registry/a", "https://r.example.com/a", "r.example.com/a/",
		"r.example.com/a:1", "r.example.com/" + strings.Repeat("a", 107)} {
		require.ErrorContains(t, load("PERIGEE_IMAGES_MIRROR="+prefix), "write a registry and a path", prefix)
	}
}
