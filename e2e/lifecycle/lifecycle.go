// Package lifecycle has the scenarios that every kind of task must pass. Package smoke runs them for PEX files, and
// package tasks for container images.
package lifecycle

import "github.com/perigee-sched/perigee/e2e"

// Basics cover the lifecycle of services, runs and crons, and the everyday operations on them.
var Basics = []e2e.Scenario{
	{Name: "ServiceDeployedFromFile", Test: serviceDeployedFromFile},
	{Name: "KilledProcessIsRestarted", Test: killedProcessIsRestarted},
	{Name: "ScalePauseResumeRemove", Test: scalePauseResumeRemove},
	{Name: "DeployReplacesOneByOne", Test: deployReplacesOneByOne},
	{Name: "BadVersionIsRolledBack", Test: badVersionIsRolledBack},
	{Name: "CommandNotFound", Test: commandNotFound},
	{Name: "LogsOfTheAttemptThatFailed", Test: logsOfTheAttemptThatFailed},
	{Name: "RunWithParameters", Test: runWithParameters},
	{Name: "RunIsRetried", Test: runIsRetried},
	{Name: "RunCancelled", Test: runCancelled},
	{Name: "CronFires", Test: cronFires},
	{Name: "SidecarsAndHooks", Test: sidecarsAndHooks},
}
