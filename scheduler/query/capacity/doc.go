// Package capacity estimates how many machines a cluster lacks, and which of its machines it can spare. Autoscalers
// query both.
//
// It compares the demand of tasks with the resources of agents over a horizon: the time in which the queue should be
// empty. Demand consists of pending tasks, the remaining time of running tasks, and new runs arriving at the rate of
// the last hour. So the estimate changes slowly: a burst that ends soon needs few machines, and a machine that is idle
// between two runs is not spared.
//
// Like core, it is pure: the result depends only on the arguments. Whether a task fits on a machine, and whether it
// may use it, is up to placement.Trial.
package capacity
