//! Macros that define the getters and setters of socket options, for types with a `handle` field.

/// Defines options whose setter accepts every value. The getter has the name of the field in `Options`.
macro_rules! plain_options {
    ($($name:literal $get:ident $set:ident: $kind:ty, $effect:literal;)*) => {$(
        #[doc = concat!("Returns the value of `", $name, "`.")]
        pub fn $get(&self) -> Result<$kind> {
            Ok(self.handle.options(|options| options.$get))
        }

        #[doc = concat!("Sets `", $name, "`, which ", $effect, ".")]
        pub fn $set(&self, value: $kind) -> Result<()> {
            self.handle.options(|options| options.$get = value);
            Ok(())
        }
    )*};
}

macro_rules! ttl_option {
    () => {
        /// Returns the value of `IP_TTL`.
        pub fn ttl(&self) -> Result<u32> {
            Ok(self.handle.options(|options| options.ttl))
        }

        /// Sets `IP_TTL`, which has no effect.
        ///
        /// # Errors
        /// Fails unless `ttl` is from 1 to 255.
        pub fn set_ttl(&self, ttl: u32) -> Result<()> {
            if !(1..=255).contains(&ttl) {
                let text = format!("the TTL is {ttl}, but must be from 1 to 255");
                return Err(std::io::Error::new(std::io::ErrorKind::InvalidInput, text));
            }
            self.handle.options(|options| options.ttl = ttl);
            Ok(())
        }
    };
}

/// Defines the options that `TcpSocket` and `TcpStream` share.
macro_rules! tcp_options {
    () => {
        plain_options! {
            "TCP_NODELAY" nodelay set_nodelay: bool, "has no effect, because Nagle's algorithm is not simulated";
            "SO_LINGER" linger set_linger: Option<std::time::Duration>, "has an effect only if it is 0";
        }

        /// Makes dropping the stream reset the connection, instead of closing it in good order.
        pub fn set_zero_linger(&self) -> Result<()> {
            self.set_linger(Some(std::time::Duration::ZERO))
        }
    };
}

/// Defines the options that `TcpSocket` and `UdpSocket` share.
macro_rules! routing_options {
    () => {
        plain_options! {
            "IP_TOS" tos_v4 set_tos_v4: u32, "has no effect";
            "IPV6_TCLASS" tclass_v6 set_tclass_v6: u32, "has no effect";
        }

        /// tokio's former name for [`tos_v4`](Self::tos_v4).
        #[doc(hidden)]
        pub fn tos(&self) -> Result<u32> {
            self.tos_v4()
        }

        /// tokio's former name for [`set_tos_v4`](Self::set_tos_v4).
        #[doc(hidden)]
        pub fn set_tos(&self, tos: u32) -> Result<()> {
            self.set_tos_v4(tos)
        }

        /// Returns the value of `SO_BINDTODEVICE`.
        pub fn device(&self) -> Result<Option<Vec<u8>>> {
            Ok(self.handle.options(|options| options.device).map(Vec::from))
        }

        /// Sets `SO_BINDTODEVICE`, which has no effect.
        ///
        /// # Errors
        /// Fails unless the interface is `lo` or `eth0`.
        pub fn bind_device(&self, interface: Option<&[u8]>) -> Result<()> {
            let mut device = None;
            if let Some(name) = interface {
                device = ["lo", "eth0"].into_iter().find(|known| known.as_bytes() == name);
                if device.is_none() {
                    let text = format!("unknown interface `{}`; a node has lo and eth0", name.escape_ascii());
                    return Err(std::io::Error::new(std::io::ErrorKind::NotFound, text));
                }
            }
            self.handle.options(|options| options.device = device);
            Ok(())
        }
    };
}
