//! The exercises of `threads.md`.

use std::sync::{Arc, Mutex, mpsc};
use std::thread;

/// Calls `measure(&text)` for each text, each on a thread of its own, and returns the results in the order of
/// `texts`. All threads run at the same time.
pub fn measure_all(texts: Vec<String>, measure: fn(&str) -> usize) -> Vec<usize> {
    let mut handles: Vec<thread::JoinHandle<usize>> = Vec::new();
    // solution: begin — Chapter threads: measure texts in parallel
    for text in texts {
        handles.push(thread::spawn(move || measure(&text)));
    }
    let mut results = Vec::new();
    for handle in handles {
        results.push(handle.join().expect("`measure` should not panic"));
    }
    results
    // solution: end
}

/// Starts one thread for each name, which pushes that name onto `guests`. Returns the threads' handles at once,
/// without waiting for the threads.
pub fn sign_in(names: Vec<String>, guests: Arc<Mutex<Vec<String>>>) -> Vec<thread::JoinHandle<()>> {
    // solution: begin — Chapter threads: share a guest list
    let mut handles = Vec::new();
    for name in names {
        let guests = Arc::clone(&guests);
        handles.push(thread::spawn(move || guests.lock().unwrap().push(name)));
    }
    handles
    // solution: end
}

/// Starts one thread for each number, which sends `work(number)` on the channel. Returns all results, in any order.
pub fn collect_results(numbers: Vec<u64>, work: fn(u64) -> u64) -> Vec<u64> {
    let (sender, receiver) = mpsc::sync_channel::<u64>(2);
    // solution: begin — Chapter threads: collect results from a channel
    for number in numbers {
        let sender = sender.clone();
        thread::spawn(move || sender.send(work(number)));
    }
    drop(sender);
    receiver.iter().collect()
    // solution: end
}
