import pandas as pd
from sklearn.ensemble import RandomForestRegressor
from sklearn.metrics import root_mean_squared_error
from sklearn.model_selection import train_test_split

df = pd.read_csv("videogame_sales.csv")
df = df.drop(columns=["Name", "Publisher"])
X = pd.get_dummies(df.drop(columns="log_sales"))
y = df["log_sales"]
X_train, X_test, y_train, y_test = train_test_split(X, y, test_size=0.3, random_state=42)

model = RandomForestRegressor(random_state=42)
model.fit(X_train, y_train)
pred = model.predict(X_test)
print("RMSE:", root_mean_squared_error(y_test, pred))
