package mesos

import (
	"fmt"
	"strings"
)

// FatalError ends Run: subscribing again can never succeed.
type FatalError struct {
	// Mesos is the master's message.
	Mesos string
	// Advice is what an operator can do about it.
	Advice string
}

func (e *FatalError) Error() string {
	return fmt.Sprintf("mesos rejects this framework: %s: %s", e.Mesos, e.Advice)
}

// disconnectError ends a subscription; another follows.
type disconnectError string

func (e disconnectError) Error() string { return string(e) }

func disconnectf(format string, args ...any) error {
	return disconnectError(fmt.Sprintf(format, args...))
}

// fatalRejections are the messages of ERROR events that will not change until the configuration does (Mesos:
// src/master/validation.cpp, namespace framework). Others, such as failed authorization, may change: they
// are retried.
var fatalRejections = []struct{ substring, advice string }{
	{"Framework has been removed", "its id cannot be used again; start the scheduler with --new-framework " +
		"to register a new one (it first lists the tasks that this abandons)"},
	{"Completed framework", "its id cannot be used again; start the scheduler with --new-framework " +
		"to register a new one (it first lists the tasks that this abandons)"},
	{"Updating 'FrameworkInfo.user'", "restore the previous mesos.user, or start with --new-framework"},
	{"Updating 'FrameworkInfo.checkpoint'", "the framework id in the journal belongs to another program; " +
		"start with --new-framework"},
	{"framework's principal", "restore the previous mesos.principal, or start with --new-framework"},
	{"'FrameworkInfo.", "correct mesos.role and the other settings of the framework"},
	{"failover_timeout", "correct mesos.failover_timeout"},
	{"--root_submissions", "set mesos.user to another user, or start the master with --root_submissions"},
	{"Suppressed roles", "this is a bug in Perigee: please report it"},
	{"Failed to validate", "this is a bug in Perigee: please report it"},
	{"Failed to parse body", "this is a bug in Perigee: please report it"},
}

// failedOver is the message of the ERROR event that ends a subscription when another scheduler subscribes
// with the same framework id.
const failedOver = "Framework failed over"

// classifyRejection classifies a master's error, from the response to SUBSCRIBE or from an ERROR event.
func classifyRejection(message string) error {
	for _, r := range fatalRejections {
		if strings.Contains(message, r.substring) {
			return &FatalError{Mesos: message, Advice: r.advice}
		}
	}
	if refusesRoles(message) {
		return roleRefusal{disconnectf("error from the master: %s", message)}
	}
	if message == failedOver {
		return disconnectf("%s: another scheduler subscribed with this framework's id", message)
	}
	return disconnectf("error from the master: %s", message)
}

// isStaleStream reports whether the response to a call means that its subscription has ended.
func isStaleStream(status int, text string) bool {
	return status == 403 || status == 307 ||
		status == 400 && (strings.Contains(text, "stream ID") || strings.Contains(text, "Framework cannot be found"))
}
