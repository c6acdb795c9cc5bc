//! The pipeline pattern (PUSH, PULL): a source, which the ZeroMQ guide calls the ventilator, workers and a
//! sink. Provided code.
//!
//! The source pushes tasks. Workers pull them, execute them and push the results, which the sink pulls. There
//! are no replies: a PUSH socket sends to its peers round-robin, even to one that is already overloaded.
//!
//! This leaves two problems to the application. It needs a **barrier**, because tasks that are pushed early
//! all go to the first workers that connect. It also needs **load balancing**: the socket does not know how
//! long a task takes, so the source must choose a good order.
//!
//! | module | contents |
//! |---|---|
//! | [`task`] | random tasks, their cost, and the best speedup; no I/O |
//! | [`deal`] | a task order that balances the load; no I/O |
//! | [`message`] | the messages; no I/O |
//! | [`barrier`] | counts connected workers; no I/O |
//! | [`batch`] | tracks results and measures the batch; no I/O |
//! | [`source`] | sends the tasks |
//! | [`worker`] | executes tasks |
//! | [`sink`] | collects results |

pub mod barrier;
pub mod batch;
pub mod deal;
pub mod message;
pub mod sink;
pub mod source;
pub mod task;
pub mod worker;
