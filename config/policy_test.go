package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestJobs_UserRules(t *testing.T) {
	t.Parallel()
	rules, err := Jobs{Users: "shop/prod/*=shop+2001, */*/*={team}-{stage}"}.UserRules()
	require.NoError(t, err)
	require.Equal(t, []UserRule{{"shop/prod/*", []string{"shop", "2001"}}, {"*/*/*", []string{"{team}-{stage}"}}},
		rules)
	for text, wantText := range map[string]string{
		"shop":              "does not say which user is for which jobs",
		"shop=shop":         "shop/*/*",
		"shop/[prod/*=shop": "is not complete",
		"shop/*/*=":         "is not a user",
		"shop/*/*={name}":   "is not a user",
	} {
		_, err := Jobs{Users: text}.UserRules()
		require.ErrorContains(t, err, wantText, text)
	}
}

func TestSourceRules(t *testing.T) {
	t.Parallel()
	rules, err := SourceRules("Registry.example.com:443/shop/, */devel/*=*.example.com:8443, file")
	require.NoError(t, err)
	require.Equal(t, []SourceRule{
		{"*/*/*", "registry.example.com", "shop"}, {"*/devel/*", "*.example.com:8443", ""}, {"*/*/*", "file", ""},
	}, rules)
	for _, text := range []string{"https://example.com", "example.com/shop/*", "*", "shop=example.com", "ex*.com"} {
		_, err := SourceRules(text)
		require.Error(t, err, text)
	}
}

func TestUserIDRange(t *testing.T) {
	t.Parallel()
	first, last, err := Jobs{UserIDs: "70000 - 99999"}.UserIDRange()
	require.NoError(t, err)
	require.Equal(t, []uint32{70000, 99999}, []uint32{first, last})
	for text, want := range map[string]string{
		"70000": "is not a range", "9-8": "is not a range", "0-5000": "must lie between 1000 and 2147483647",
		"70000-2147483648": "must lie between", "60000-70000": "must not include 65534",
	} {
		_, _, err := Jobs{UserIDs: text}.UserIDRange()
		require.ErrorContains(t, err, want, text)
	}
}
