package config_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/config"
)

func TestMarathon_Owners(t *testing.T) {
	t.Parallel()
	owner := config.Marathon{Apps: "/shop/pay*=payments/prod, /shop/=shop/prod"}.Owners()
	for id, want := range map[string]string{
		"/shop": "shop/prod", "/shop/a/b": "shop/prod", "/shop/payroll/db": "payments/prod", "/shopping": "", "x": "",
	} {
		require.Equal(t, want, owner(id), id)
	}
	require.Equal(t, "all/prod", config.Marathon{Apps: "/=all/prod"}.Owners()("/a/b"))
	require.Nil(t, config.Marathon{}.Owners())
}

func TestMarathon_RejectsInvalidSettings(t *testing.T) {
	t.Parallel()
	for env, want := range map[string]string{
		"PERIGEE_MARATHON_APPS=shop=shop/prod":                    "write it as /billing=payments/prod",
		"PERIGEE_MARATHON_ENABLED=true PERIGEE_ACCESS_MODE=token": "no team can take over",
		"PERIGEE_MARATHON_MERGE_URL=ann:hunter2@marathon":         "is not a URL",
		"PERIGEE_MARATHON_MERGE_URL=http://marathon":              "must be true",
		"PERIGEE_MARATHON_MERGE_CA=ca.pem":                        "is missing",
		"PERIGEE_MARATHON_DNS_DOMAIN=mesos.":                      "is not a DNS name",
		"PERIGEE_MARATHON_DNS_FALLBACK=mesos-dns":                 "write it as 10.0.0.2:53",
		"PERIGEE_MARATHON_DNS_FALLBACK=127.0.0.1:53":              "needs marathon.enabled and dns.listen",
		"PERIGEE_IMAGES_NETWORKS=backend":                         "write it as shop=backend",
		"PERIGEE_IMAGES_NETWORKS=shop=cni:host":                   "is a network mode",
	} {
		_, _, err := config.LoadServer("", strings.Fields(env), nil)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hunter2")
	}
}
