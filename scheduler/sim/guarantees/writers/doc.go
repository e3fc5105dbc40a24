// Package writers checks the guarantees about newer changes and deploy groups by enumeration. It has only test code.
//
// A sequence holds a group of five services in one of its phases, and lets two writers act: people, builds, other
// groups, a secret, or a confirmation or commit that was based on an earlier state. It then lets everything finish.
// The real core runs in fake time, on one large agent.
//
// The checks know only who has submitted what, in which order. They read no intent and no member's record.
// A sequence is named PHASE/WRITER,WRITER. This prints the events of one:
//
//	go test ./scheduler/sim/guarantees/writers -v -writers.only middle/hotfix-c,replace
package writers
