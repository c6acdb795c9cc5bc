//! The sender's credit counter for credit-based flow control. No I/O.

/// How much credit the receiver has granted in total, and how much of it the sender has spent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Credit {
    window: u64,
    granted: u64,
    spent: u64,
}

impl Credit {
    /// Adds `count` credits from the receiver. The first grant sets the window: the maximum number of
    /// messages in flight.
    pub fn grant(&mut self, count: u64) {
        if self.window == 0 {
            self.window = count;
        }
        self.granted = self.granted.saturating_add(count);
    }

    /// Spends one credit and returns `true`. If no credit is left, changes nothing and returns `false`.
    pub fn spend(&mut self) -> bool {
        // solution: begin — Part E: spend a credit
        if self.spent >= self.granted {
            return false;
        }
        self.spent += 1;
        true
        // solution: end
    }

    /// Returns the unspent credit, which is the number of messages that may be sent now.
    pub fn left(&self) -> u64 {
        self.granted - self.spent
    }

    /// Returns the number of messages in flight: sent, but not yet consumed by the receiving application.
    ///
    /// After the grant that sets the window, each credit stands for one consumed message. The result is 0 if a
    /// faulty receiver has returned credit for more messages than were sent.
    pub fn on_the_way(&self) -> u64 {
        // solution: begin — Part E: count the messages in flight
        self.window.saturating_sub(self.left())
        // solution: end
    }
}
