package api_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

const inImage = `{"job":"shop/prod/checkout","kind":"service","image":"registry.example.com:5000/shop/checkout:4f2a91c",
	"resources":{"cpus":1,"memory":"512MiB"}}`

func TestImage_ValidFields(t *testing.T) {
	t.Parallel()
	for _, patch := range []string{
		`{}`, `{"image":"nginx"}`, `{"image":"shop/checkout@sha256:` + strings.Repeat("0", 64) + `"}`,
		`{"image":"[::1]:5000/a:b"}`,
		`{"command":"./serve"}`, `{"args":["--port","$(PORT)",""]}`, `{"user":"1000:1000"}`, `{"user":"app"}`,
		`{"volumes":[{"path":"/models","host":"/var/lib/models","read_only":true},{"path":"/scratch"}]}`,
	} {
		_, err := api.DecodeSpec(applyPatch(t, inImage, patch))
		require.NoError(t, err, patch)
	}
}

func TestImage_InvalidFields(t *testing.T) {
	t.Parallel()
	for patch, wantText := range map[string]string{
		`{"image":"Shop/Checkout"}`:                              `image: "Shop/Checkout" is not the name of an image`,
		`{"image":"https://registry.example.com/a"}`:             `is not the name of an image`,
		`{"image":"a:b c"}`:                                      `is not the name of an image`,
		`{"command":"x","args":["a"]}`:                           `args: does not apply: command replaces the image's own command`,
		`{"image":null,"command":"x","args":["a"]}`:              `args: does not apply: they are for an image or an entrypoint`,
		`{"image":null,"command":"x","volumes":[{"path":"/a"}]}`: `volumes: does not apply: without an image`,
		`{"image":null}`:                                         `command: is missing or blank`,
		`{"user":"a b"}`:                                         `user: "a b" is not a user of an image`,
		`{"artifacts":[{"uri":"file:///srv/a.pex"}]}`:            `artifacts[0].uri: is a file of the agent`,
		`{"volumes":[{"path":"a"}]}`:                             `volumes[0].path: "a" must be an absolute path`,
		`{"volumes":[{"path":"/a/../etc"}]}`:                     `must be an absolute path`,
		`{"volumes":[{"path":"/a"},{"path":"/a"}]}`:              `volumes[1].path: /a is the path of volumes[0] too`,
		`{"volumes":[{"path":"/mnt/mesos/sandbox"}]}`:            `is where Mesos puts the sandbox`,
		`{"volumes":[{"path":"/mnt"}]}`:                          `is where Mesos puts the sandbox`,
		`{"volumes":[{"path":"/a","read_only":true}]}`:           `volumes[0].read_only: does not apply`,
		`{"volumes":[{"path":"/a","host":"var"}]}`:               `volumes[0].host: "var" must be an absolute path`,
	} {
		_, err := api.DecodeSpec(applyPatch(t, inImage, patch))
		require.Error(t, err, patch)
		require.Contains(t, errorText(err), wantText, patch)
	}
}

func errorText(err error) string {
	if p, ok := errors.AsType[*api.Problem](err); ok {
		return p.Error()
	}
	return err.Error()
}

func TestArgv_EmptyWords(t *testing.T) {
	t.Parallel()
	empty, serve := []string{""}, []string{"serve"}
	for _, test := range []struct{ entrypoint, command, args, want []string }{
		{empty, serve, nil, serve},
		{empty, []string{"sh"}, serve, serve},
		{empty, nil, nil, nil},
		{empty, empty, nil, nil},
		{nil, empty, nil, nil},
		{serve, empty, nil, []string{"serve", ""}},
	} {
		c := api.ImageConfig{Entrypoint: test.entrypoint, Command: test.command}
		require.Equal(t, test.want, c.Argv(test.args), "%q", test)
	}
}
