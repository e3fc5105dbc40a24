package secret_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/secret"
)

func TestMaskURL_HidesUnescapedPasswords(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"azure://app:SECRET?tenantId=1":                 "azure://app:***?tenantId=1",
		"azure://app:8Q~x.y":                            "azure://app:***",
		"redis://:hunter2?db=1":                         "redis://:***?db=1",
		"postgres://app:p@ss@db/shop":                   "postgres://app:***@db/shop",
		"postgres://app:p@ss/word@db/shop":              "postgres://app:***@db/shop",
		"postgres://app:p@ss#word@db:5432/shop":         "postgres://app:***@db:5432/shop",
		"postgres://app:p@ss?word@db":                   "postgres://app:***@db",
		"postgres://app:123/word@db/shop":               "postgres://app:***@db/shop",
		"postgres://app:/word@db/shop":                  "postgres://app:***@db/shop",
		"postgres://app:it's<me>@db/shop":               "postgres://app:***@db/shop",
		"postgres://app@server:pa/ss@db/shop":           "postgres://app@server:***@db/shop",
		"https://app:pass@example.com/@scope/a@1.":      "https://app:***@example.com/@scope/a@1.",
		"https://app:pass@example.com/a b?sig":          "https://app:***@example.com/a b?sig",
		`{"a":"amqp://app:pass@mq","b":"ann@example"}`:  `{"a":"amqp://app:***@mq","b":"ann@example"}`,
		"amqp://app:one@first/,amqp://app:two@second/x": "amqp://app:***@first/,amqp://app:***@second/x",
	} {
		require.Equal(t, want, secret.MaskURL(text))
		require.Equal(t, want, secret.MaskValue("CONNECTION", text))
		require.Equal(t, want, secret.MaskURL(want), "masking twice changes nothing")
		require.True(t, secret.IsMasked("CONNECTION", want), want)
	}
}

func TestMaskURL_KeepsURLsWithoutPasswords(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"http://web:8080/users/ann@example.com/posts", "zk://a:2181,b:2181/mesos", "http://[::1]:80/a@b",
		"http://localhost:$PORT/", "http://web:${HTTP}", "http://web:{{port}}/", "http://HOST:PORT", "http://web:%d/",
		"get http://10.0.0.1:7300: refused", "(see http://web:80).", "docker://nginx:latest",
		"ssh://git@example.com:shop/web", "jdbc:sqlserver://db:1433;database=shop",
		"postgres://db:5432/shop?user=ann@example.com", "`http://web:80`", "http://web:",
	} {
		require.Equal(t, text, secret.MaskText(text))
		require.False(t, secret.IsMasked("CONNECTION", text), text)
	}
}
